package queue

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/testkit/teststore"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// queueRig is queue q on topic s/t.
type queueRig struct {
	*teststore.Node

	fs      *vfs.Mem
	s       *Service
	sink    *deadLetterSink
	part    *store.Partition
	budget  *store.Budget
	decided []delivered  // see write
	skew    atomic.Int64 // of the queues' wall clock

	onClock atomic.Pointer[func()] // runs once, when that clock is next read

	fileReads, bytesRead atomic.Int64
}

func (k *queueRig) countRead(op vfs.Op) error {
	if op.Kind == vfs.OpRead {
		k.fileReads.Add(1)
		k.bytesRead.Add(int64(op.Len))
	}
	return nil
}

func queueTest(t *testing.T, test func(*queueRig)) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		k := newQueueRig(t)
		test(k)
		synctest.Wait() // for the scans
		if k.Memory[memory.Polls].Used() != 0 {
			t.Errorf("reads hold %d bytes", k.Memory[memory.Polls].Used())
		}
	})
}

func newQueueRig(t *testing.T) *queueRig {
	k := &queueRig{fs: vfs.NewMem(1)}
	k.boot(t)
	k.CreateTopic()
	k.part = k.Partition(wire.Name("s"), wire.Name("t"))
	k.configure()
	return k
}

func (k *queueRig) boot(t *testing.T) {
	k.Node, k.sink = teststore.New(t, vfs.NewFaulty(k.fs, k.countRead), cluster.Standalone("n")), new(deadLetterSink)
	k.s = New(Config{
		Metadata: k.Metadata, Store: k.Store, Router: k.Router, Peers: k.Peers, Logger: k.Logger, Memory: k.Memory,
		Clock: clock.Skewed(k.readSkew, nil), KeepUnread: time.Hour,
	})
	k.s.send, k.budget = k.sink.send, k.Store.NewBudget(nil)
	k.Start(k.s, upkeep.New(upkeep.Config{
		Host: k.Host, Store: k.Store, Router: k.Router, Peers: k.Peers, Clock: k.Clock, Logger: k.Logger, Memory: k.Memory,
		Retention: upkeep.RetentionConfig{KeepUnread: time.Hour},
	}))
	k.Apply(metadata.OpRaiseVersion, &metadata.RaiseVersion{Version: metadata.Newest})
}

func (k *queueRig) readSkew() time.Duration {
	hook := k.onClock.Swap(nil)
	if hook != nil {
		(*hook)()
	}
	return time.Duration(k.skew.Load())
}

func (k *queueRig) restart() {
	k.Stop()
	k.boot(k.T)
	k.part = k.Partition(wire.Name("s"), wire.Name("t"))
}

func (k *queueRig) topic() *metadata.Topic {
	t, _, _ := k.part.Find(k.Store.Catalog())
	return t
}

func (k *queueRig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// sendKeys sends a batch with a message for each letter, which is its key and its payload. "-" has no key.
func (k *queueRig) sendKeys(keys string) {
	k.T.Helper()
	messages := make([]wire.Message, len(keys))
	for i := range messages {
		if messages[i].Payload = []byte{keys[i]}; keys[i] != '-' {
			messages[i].Headers = wire.KeyHeaders(messages[i].Payload, false)
		}
	}
	k.send(messages...)
}

func (k *queueRig) send(messages ...wire.Message) {
	k.T.Helper()
	batch, err := wire.BuildBatch(nil, messages)
	k.Require(err)
	k.Require(k.Send(k.part, &partition.Send{Batch: batch}))
}

func (k *queueRig) queue() *Local {
	k.T.Helper()
	q, err := k.s.Open(k.T.Context(), k.part, k.topic().Subscriptions()[0].ID)
	k.Require(err)
	return q
}

func (k *queueRig) acquire(want Acquire) Acquired {
	k.T.Helper()
	var out Acquired
	defer out.Release()
	want.Budget = k.budget
	if err := k.queue().Acquire(k.T.Context(), want, &out); err != nil {
		k.T.Fatalf("%+v: %v: %+v", want, err, k.status())
	}
	return out
}

// expect acquires messages and compares their offsets. "#2" marks a second delivery.
func (k *queueRig) expect(count uint32, want string) Acquired {
	k.T.Helper()
	out, got := k.acquire(Acquire{Count: count}), []string(nil)
	for m, deliveries := range out.Messages() {
		got = append(got, strings.TrimSuffix(fmt.Sprint(m.Offset, "#", deliveries), "#1"))
	}
	if strings.Join(got, " ") != want || len(got) != int(out.Count) {
		k.T.Fatalf("got %v of %d locked messages, want [%s]: %+v", got, out.Count, want, k.status())
	}
	return out
}

func (k *queueRig) ack(from Acquired, offset uint64, kind wire.AckKind, want wire.ErrorCode) {
	k.T.Helper()
	failed, commit := k.queue().Acknowledge([]wire.Acknowledgement{{Receipt: from.Receipt(offset), Count: 1, Kind: kind}})
	if k.Require(commit.Wait(k.T.Context())); append(failed, wire.FailedAck{})[0].Refusal.Code != want {
		k.T.Fatalf("%v of offset %d: %v, want status %d", kind, offset, failed, want)
	}
}

func (k *queueRig) available() (available bool) {
	q := k.queue()
	k.Require(q.update(func(*share.Dispatcher) { available = q.available() }))
	return available
}

func (k *queueRig) status() Status { return k.queue().Status(k.T.Context()) }

func (k *queueRig) expectCounts(want wire.QueueCounts) {
	k.T.Helper()
	if got := k.status().QueueCounts; got != want {
		k.T.Fatalf("got %+v, want %+v", got, want)
	}
}

// deadLetterSink collects dead letters.
type deadLetterSink struct {
	err     error
	letters []DeadLetter
}

func (s *deadLetterSink) send(_ context.Context, _ store.Key, _ uint64, letters []DeadLetter) (int, error) {
	s.letters = append(s.letters, letters...)
	return len(letters), s.err
}

func (k *queueRig) target() metadata.QueueTarget {
	return metadata.NewQueueTarget(metadata.Actor{CreatedAt: k.Store.Catalog().UserByID(0).CreatedAt}, "q", k.topic())
}

func (k *queueRig) change(o metadata.QueueChange) {
	k.T.Helper()
	k.Apply(o.Operation(), o)
}

// configure creates the queue if necessary, and sets pairs of configs and values.
func (k *queueRig) configure(pairs ...string) {
	k.T.Helper()
	put := &metadata.PutQueue{QueueTarget: k.target(), Create: true, Update: true, Native: true, Configs: map[string]string{}}
	for i := 0; i < len(pairs); i += 2 {
		put.Configs[pairs[i]] = pairs[i+1]
	}
	k.change(put)
}

func (k *queueRig) deleteQueue() { k.change(&metadata.DeleteQueue{QueueTarget: k.target()}) }
