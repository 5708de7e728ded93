package broker

import (
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// These commands are on the data path, although they pass through the command table and declared calls. The counts include the
// disk in memory, which allocates twice for each write to a log, and twice for its copy in the journal.
func TestAllocationsOfTransactionsAndQueues(t *testing.T) {
	virtualtime.Test(t, countCommandAllocations)
}

func countCommandAllocations(t *testing.T) {
	const runs = 200
	p, ref := startWithQueue(t)
	get := func(q wire.Request) wire.Reply {
		reply, err := p.conn.Get(q)
		if err != nil {
			t.Fatalf("%v: %v", q.Code(), err)
		}
		return reply
	}
	check := func(name string, limit float64, f func()) {
		got := testalloc.PerRun(t, runs, func() {
			f()
			// A command may reply before its last log write. Without this wait, the scheduler decides how many commands share that write.
			synctest.Wait()
		})
		t.Log(name, got)
		if got > limit {
			t.Errorf("%s: %v allocations, want at most %v", name, got, limit)
		}
	}

	producer := get(&wire.InitTransactor{ID: "x"}).(*wire.TransactorReply).Producer
	check("transaction", 210, func() {
		batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
		sends := []wire.TransactionSend{{Stream: ref.Stream, Topic: ref.Topic, Partitioning: wire.PartitionID(0), Batch: batch}}
		result := get(&wire.CommitTransaction{ID: "x", Producer: producer, Sends: sends}).(*wire.TransactionResult)
		if producer = result.Next; result.Outcome != wire.OutcomeCommitted {
			t.Fatalf("%+v", result)
		}
	})

	acks := make([]wire.Acknowledgement, 0, runs+1)
	check("receive", 57, func() { // 39 for the request, 17 for the log write that skips a marker, and a share of the journal's checkpoints
		got := get(&wire.ReceiveMessages{QueueRef: ref, Count: 1, WaitMillis: 10_000}).(*Receive)
		if len(got.Partitions) != 1 {
			t.Fatalf("%+v", got.Deliveries)
		}
		part := got.Partitions[0]
		acks = append(acks, wire.Acknowledgement{Receipt: part.Receipt(part.Ranges[0].Offset), Count: 1, Kind: wire.AckAccept})
		got.Release()
	})
	check("acknowledgement", 40, func() {
		got := get(&wire.AcknowledgeMessages{QueueRef: ref, Acks: acks[:1]}).(*wire.Deliveries)
		if acks = acks[1:]; got.Refusal.Err() != nil || len(got.Failed) > 0 {
			t.Fatalf("%+v", got)
		}
	})
}
