package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

// beginWith begins a transaction and produces one record.
func (n node) beginWith(producer *kgo.Client, value string) {
	must(0, producer.BeginTransaction())
	must(0, producer.ProduceSync(n.ctx, kgo.StringRecord(value)).FirstErr())
}

func TestReadCommittedWaitsForTheMarker(t *testing.T) {
	n := start(t)
	c, waiting := n.dial(), n.dial()
	c.mustCreate("t", 1)
	producer := n.franz(kgo.TransactionalID("a"), kgo.DefaultProduceTopic("t"))
	n.beginWith(producer, "aborted")
	req := fetchRequest("t", 1<<20, 0)
	if p := c.fetch(req)[0]; len(p.RecordBatches) == 0 || p.LastStableOffset != 0 || p.HighWatermark != 1 || p.AbortedTransactions != nil {
		t.Errorf("read_uncommitted: %+v", p)
	}
	req.IsolationLevel = 1
	if p := c.fetch(req)[0]; p.ErrorCode != 0 || len(p.RecordBatches) > 0 || p.LastStableOffset != 0 || p.HighWatermark != 1 {
		t.Errorf("read_committed: %+v", p)
	}
	latest := listOffsetsRequest("t", -1)
	latest.IsolationLevel = 1
	if p := call[*kmsg.ListOffsetsResponse](c, latest).Topics[0].Partitions[0]; p.Offset != 0 || c.listOffset("t", -1) != 1 {
		t.Errorf("the latest offset with read_committed: %+v", p)
	}

	req.MinBytes, req.MaxWaitMillis = 1, int32(patience.Milliseconds()) // the connection's deadline comes first
	waiting.send(req)
	n.eventually("the long poll", func() bool { return strings.Contains(n.get("/metrics"), "\nwhippet_waiting_polls 1\n") })
	must(0, producer.EndTransaction(n.ctx, kgo.TryAbort))
	id, _, _ := producer.ProducerID(n.ctx)
	p := waiting.receive(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if a := p.AbortedTransactions; p.LastStableOffset != 2 || len(a) != 1 || a[0].ProducerID != id || a[0].FirstOffset != 0 {
		t.Errorf("after the abort: %+v", p)
	}
}

func TestHTTPAndLagsWithTransactions(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	c.mustCreate("t", 1)
	producer := n.franz(kgo.TransactionalID("a"), kgo.DefaultProduceTopic("t"))
	for _, how := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		n.beginWith(producer, "x")
		must(0, producer.EndTransaction(n.ctx, how))
	}
	n.beginWith(producer, "open") // at offset 6; only 2 is visible

	const messages = "/streams/kafka/topics/t/messages"
	for _, path := range []string{"?partition_id=0&count=10", "/search", "/search?from=0", "/search?since=1"} {
		if got := n.get(messages + path); strings.Count(got, `"offset":`) != 1 || !strings.Contains(got, `"offset":2,`) {
			t.Errorf("%s: %s", path, got)
		}
	}
	iggy := n.iggy()
	expectLags := func(byCommitted map[int64]int64) {
		t.Helper()
		for committed, want := range byCommitted {
			wantCode(t, "commit", c.commit("g", "t", 0, committed, ""), nil)
			group, listed := must(iggy.DescribeKafkaGroup(n.ctx, "g")), must(iggy.KafkaGroups(n.ctx))[0]
			if o := group.Offsets[0]; o.Lag() != want || o.End < committed || listed.Lag != want {
				t.Errorf("at offset %d: %+v, lag %d in the list, want %d", committed, o, listed.Lag, want)
			}
		}
	}
	expectLags(map[int64]int64{2: 5, 3: 4, 4: 3, 6: 1, 7: 0})
	if got := n.get("/streams/kafka/topics/t/partitions"); !strings.Contains(got, `"end_offset":7,"messages":4,`) {
		t.Errorf("the count lacks the blocked record: %s", got)
	}
	must(0, producer.EndTransaction(n.ctx, kgo.TryAbort))
	testwait.For(t, "the marker", func() bool { return must(iggy.BlockedPartitions(n.ctx, "", "")).Total == 0 })
	expectLags(map[int64]int64{2: 1, 3: 0, 4: 0, 6: 0, 7: 0, 8: 0})
}
