//go:build synctests

package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (r adviceRig) kafkaClient(options ...kgo.Opt) *kgo.Client {
	r.t.Helper()
	options = append(options, kgo.SeedBrokers(r.cluster.KafkaAddrs()...), kgo.Dialer(r.cluster.DialContext))
	c, err := kgo.NewClient(options...)
	r.check(err)
	return c
}

// nextRecord returns the value that a consumer of the group g receives first from the topic t.
func (r adviceRig) nextRecord(level kgo.IsolationLevel) string {
	r.t.Helper()
	c := r.kafkaClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(level))
	defer c.Close()
	ctx, cancel := context.WithTimeout(r.ctx, time.Minute)
	defer cancel()
	fetched := c.PollRecords(ctx, 1)
	r.check(fetched.Err())
	return string(fetched.Records()[0].Value)
}

// transact writes each value to the topic t in a transaction of its own, and aborts those that begin with "aborted".
func (r adviceRig) transact(values ...string) {
	r.t.Helper()
	c := r.kafkaClient(kgo.TransactionalID("x"))
	defer c.Close()
	for _, value := range values {
		r.check(c.BeginTransaction())
		r.check(c.ProduceSync(r.ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
		r.check(c.EndTransaction(r.ctx, kgo.TransactionEndTry(!strings.HasPrefix(value, "aborted"))))
	}
}

func TestAdviceSkipsExactlyOneRecord(t *testing.T) {
	plain := func(r adviceRig) { r.expect("topic produce t", "first\npoison\nnext\nlast\n", exitOK) }
	markers := func(r adviceRig) { r.transact("first", "poison", "next", "last") }
	aborted := func(r adviceRig) { r.transact("first", "aborted 1", "aborted 2", "poison", "next", "last") }
	compacted := func(r adviceRig) {
		r.must("topic alter-config t --set cleanup.policy=compact --set segment.ms=1")
		r.expect("topic produce t --key a", "first\n", exitOK)
		r.expect("topic produce t --key b", "old\nold\nold\nold\npoison\n", exitOK)
		r.expect("topic produce t --key c", "old\nnext\n", exitOK)
		r.await("compaction", func() bool {
			topic, err := r.admin.Topic(r.ctx, "kafka", "t")
			return err == nil && topic.MessagesCount == 3
		})
	}
	for name, c := range map[string]struct {
		write         func(adviceRig)
		level         kgo.IsolationLevel
		offset        uint64 // that the finding names
		command       int
		before, after string
	}{
		"plain":                     {plain, kgo.ReadCommitted(), 1, 0, "poison", "next"},
		"compacted":                 {compacted, kgo.ReadCommitted(), 5, 0, "poison", "next"},
		"markers":                   {markers, kgo.ReadUncommitted(), 2, 0, "poison", "next"},
		"aborted, read_committed":   {aborted, kgo.ReadCommitted(), 6, 0, "poison", "next"},
		"aborted, read_uncommitted": {aborted, kgo.ReadUncommitted(), 6, 1, "aborted 1", "aborted 2"},
	} {
		t.Run(name, func(t *testing.T) {
			onAdviceRig(t, 3, func(t *testing.T, r adviceRig) {
				r.must("topic create t")
				c.write(r)
				r.must("group seek g --topic t --to-offset 1")
				got := r.nextRecord(c.level)
				if got != c.before {
					t.Fatalf("the consumer gets %q", got)
				}
				stuck := r.kafkaClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
				t.Cleanup(stuck.Close)
				found := r.awaitFinding("group_stuck", fmt.Sprintf("at offset %d of t/0", c.offset))
				stuck.Close()
				output := r.must(r.commandsOf(found)[c.command])
				if name == "compacted" && !strings.Contains(output, "skips up to 1 record") {
					t.Errorf("the count includes offsets without a record:\n%s", output)
				}
				got = r.nextRecord(c.level)
				if got != c.after {
					t.Errorf("after %q, the consumer gets %q", found.NextStep, got)
				}
			})
		})
	}
}
