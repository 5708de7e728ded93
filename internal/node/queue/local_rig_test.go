package store

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// queueRig is queue q on topic s/t.
type queueRig struct {
	*readersRig

	fs *vfs.Mem
}

func queueTest(t *testing.T, test func(*queueRig)) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		k := newQueueRig(t)
		if test(k); k.budget.account.Used() != 0 {
			t.Errorf("reads hold %d bytes", k.budget.account.Used())
		}
	})
}

func newQueueRig(t *testing.T) *queueRig {
	k := &queueRig{&readersRig{kafkaRig: new(kafkaRig), writers: map[int64]*transactionWriter{}}, vfs.NewMem(1)}
	k.boot(t)
	k.upgrade().topicOf(0)
	k.awaitPartition()
	k.configure()
	return k
}

func (k *queueRig) boot(t *testing.T) {
	k.peer = newRigOn(t, k.fs, "", metadata.Config{}, func(c *Config) { c.Retention.KeepUnread = time.Hour }).connect()
	k.login()
}

func (k *queueRig) awaitPartition() {
	c := k.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, wire.Name("s"), wire.Name("t"), 0)
	until(k.t, "the partition leads", func() bool { return c.Part.Running() && c.Part.Leadership().Ready })
	k.topic, k.part = c.topic, c.Part
}

func (k *queueRig) restart() {
	k.r.parts.Close()
	k.require(k.r.host.Close(k.t.Context()))
	k.r.stopped = true
	k.boot(k.t)
	k.awaitPartition()
}

func (k *queueRig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (k *queueRig) must(req wire.Request) {
	k.t.Helper()
	compacted{peer: k.peer}.must(req)
}

func (k *queueRig) configureTopic(options ...string) {
	k.t.Helper()
	compacted{peer: k.peer}.configure(options...)
}

// sendKeys sends a batch with a message for each letter, which is its key and its payload. "-" has no key.
func (k *queueRig) sendKeys(keys string) {
	k.t.Helper()
	messages := make([]wire.Message, len(keys))
	for i := range messages {
		if messages[i].Payload = []byte{keys[i]}; keys[i] != '-' {
			messages[i].Headers = wire.KeyHeaders(messages[i].Payload, false)
		}
	}
	batch, err := wire.BuildBatch(nil, messages)
	k.require(err)
	k.send(&partition.Send{Batch: batch})
}

func (k *queueRig) queue() *Queue {
	k.t.Helper()
	t, _, _ := k.part.find(k.r.parts.Catalog())
	q, err := k.part.Queue(k.t.Context(), t.Subscriptions()[0].ID)
	k.require(err)
	return q
}

func (k *queueRig) acquire(want Acquire) Acquired {
	k.t.Helper()
	var out Acquired
	defer out.Release()
	want.Budget = k.budget
	if err := k.queue().Acquire(k.t.Context(), want, &out); err != nil {
		k.t.Fatalf("%+v: %v: %+v", want, err, k.status())
	}
	return out
}

// expect acquires messages and compares their offsets. "#2" marks a second delivery.
func (k *queueRig) expect(count uint32, want string) Acquired {
	k.t.Helper()
	out, got := k.acquire(Acquire{Count: count}), []string(nil)
	for m, deliveries := range out.Messages() {
		got = append(got, strings.TrimSuffix(fmt.Sprint(m.Offset, "#", deliveries), "#1"))
	}
	if strings.Join(got, " ") != want || len(got) != int(out.Count) {
		k.t.Fatalf("got %v of %d locked messages, want [%s]", got, out.Count, want)
	}
	return out
}

func (k *queueRig) ack(from Acquired, offset uint64, kind wire.AckKind, want wire.ErrorCode) {
	k.t.Helper()
	failed, commit := k.queue().Acknowledge([]wire.Acknowledgement{{Receipt: from.Receipt(offset), Count: 1, Kind: kind}})
	if k.require(commit.Wait(k.t.Context())); append(failed, wire.FailedAck{})[0].Refusal.Code != want {
		k.t.Fatalf("%v of offset %d: %v, want status %d", kind, offset, failed, want)
	}
}

func (k *queueRig) status() QueueStatus { return k.queue().Status(k.t.Context()) }

func (k *queueRig) expectCounts(want wire.QueueCounts) {
	k.t.Helper()
	if got := k.status().QueueCounts; got != want {
		k.t.Fatalf("got %+v, want %+v", got, want)
	}
}

// deadLetterSink collects dead letters.
type deadLetterSink struct {
	err     error
	letters []DeadLetter
}

func (s *deadLetterSink) send(_ context.Context, _ Key, _ uint64, letters []DeadLetter) (int, error) {
	s.letters = append(s.letters, letters...)
	return len(letters), s.err
}

func (k *queueRig) target() metadata.QueueTarget {
	return metadata.NewQueueTarget(metadata.Actor{CreatedAt: k.r.parts.Catalog().UserByID(0).CreatedAt}, "q", k.topic)
}

func (k *queueRig) change(o metadata.QueueChange) {
	k.t.Helper()
	k.require(k.r.commit(&metadata.Command{Operation: o.Operation(), Body: o.Append(nil)}).Err)
}

// configure creates the queue if necessary, and sets pairs of configs and values.
func (k *queueRig) configure(pairs ...string) {
	k.t.Helper()
	put := &metadata.PutQueue{QueueTarget: k.target(), Create: true, Update: true, Native: true, Configs: map[string]string{}}
	for i := 0; i < len(pairs); i += 2 {
		put.Configs[pairs[i]] = pairs[i+1]
	}
	k.change(put)
}

func (k *queueRig) deleteQueue() { k.change(&metadata.DeleteQueue{QueueTarget: k.target()}) }
