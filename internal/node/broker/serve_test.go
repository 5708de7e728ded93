package broker

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A node that forwards a poll says how much it has room for; what is on its way back holds room until it is written.
func TestForwardedPollKeepsToTheRoomOfItsNode(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(16)
	s, top := r.machine.Catalog().Topic(stream, topic)
	mp, ok := top.Partition(0)
	if s == nil || !ok {
		t.Fatal("no partition")
	}
	q := wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 100,
	}
	for body, limit := range map[string]int{
		string(q.Append(nil)): 4 << 20,
		string(binary.LittleEndian.AppendUint32(q.Append(nil), 1<<20+8<<10)): 1 << 20,
		string(binary.LittleEndian.AppendUint32(q.Append(nil), 1<<32-1)):     4 << 20,
		string(append(q.Append(nil), "more that"...)):                        4 << 20,
		string(append(q.Append(nil), make([]byte, 4)...)):                    256 << 10, // one message
	} {
		answers := make(chan *cluster.Reply, 1)
		r.router.Serve(2, &cluster.Request{
			Operation: wire.OpNonReplicated, Code: wire.CodePollMessages,
			Client: p.client, Session: 1, User: 1, Group: mp.Group(), Body: []byte(body),
			Wait: time.Minute,
		}, func(reply *cluster.Reply) { answers <- reply })
		reply := <-answers
		n := len(slices.Concat(reply.Records...))
		if reply.Status != 0 || n < limit*9/10 || n > limit+8<<10 {
			t.Fatalf("status %v, %d bytes, want about %d", reply.Status, n, limit)
		}
		if used := r.b.cfg.Memory[memory.Polls].Used(); used != int64(n) {
			t.Fatalf("%d bytes are held while %d are not written", used, n)
		}
		reply.Written()
	}
	if used := r.b.cfg.Memory[memory.Polls].Used(); used != 0 {
		t.Fatalf("%d bytes are still held", used)
	}
}

// A forwarded offset write is answered with its log index, like a direct one.
func TestServedOffsetWriteHasItsPlace(t *testing.T) {
	r := newRig(t)
	p := r.root()
	stream, topic := p.topicOf(1)
	_, top := r.machine.Catalog().Topic(stream, topic)
	q := &wire.StoreConsumerOffset{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}
	taken := make(chan *cluster.Reply, 1)
	r.router.Serve(2, &cluster.Request{
		Operation: wire.OpStoreConsumerOffset, Group: top.Partitions[0].Group(), Wait: time.Minute, Request: 1, Body: q.Append(nil),
	}, func(reply *cluster.Reply) { taken <- reply })
	if reply := <-taken; reply == nil || reply.Status != 0 || reply.Op == 0 {
		t.Errorf("%+v", reply)
	}
}

func TestServeRejectsBadRequests(t *testing.T) { virtualtime.Test(t, testServeRejectsBadRequests) }

func testServeRejectsBadRequests(t *testing.T) {
	r, _, _ := forwardRig(t, time.Second)
	taken := make(chan *cluster.Reply, 1)
	for name, q := range map[string]*cluster.Request{
		"unknown operation":        {Operation: 200},
		"unknown code":             {Operation: wire.OpNonReplicated, Code: 9199},
		"command without a prefix": {Operation: wire.OpCreateStream, Body: []byte{1}},
		"transfer without a node":  {Operation: wire.OpNonReplicated, Code: cluster.CodeTransfer},
	} {
		q.Wait = time.Second
		r.router.Serve(2, q, func(reply *cluster.Reply) { taken <- reply })
		if reply := <-taken; reply == nil || reply.Status != wire.ErrInvalidCommand {
			t.Errorf("%s: %+v", name, reply)
		}
	}
	gone := &cluster.Request{Operation: wire.OpSendMessages, Group: 77, Wait: time.Second}
	r.router.Serve(2, gone, func(reply *cluster.Reply) { taken <- reply })
	if reply := <-taken; reply == nil || reply.Status != wire.ErrResourceNotFound {
		t.Errorf("a send to a partition that is gone: %+v", reply)
	}
	ahead := &cluster.Request{Operation: wire.OpSendMessages, Position: 1 << 40, Wait: 20 * time.Millisecond}
	r.router.Serve(2, ahead, func(reply *cluster.Reply) { taken <- reply })
	if reply := <-taken; reply == nil || reply.Status != wire.ErrTransientNotAccepted {
		t.Errorf("a send that is ahead of the metadata here: %+v", reply)
	}
}
