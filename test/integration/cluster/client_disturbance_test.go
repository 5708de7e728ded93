package cluster

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// While all nodes run, a disturbance in the middle of sends fails none of them. Each is stored once and in order.
func TestGoClientSendsSucceedDuringDisturbances(t *testing.T) {
	transfer := func(kind wire.TransferKind) func(*fleet.FailoverRig, int) {
		return func(r *fleet.FailoverRig, round int) {
			req := wire.TransferLeader{Kind: kind, Stream: wire.Name("s"), Topic: wire.Name("t"), Target: fmt.Sprint("n", (round+1)%3+1)}
			r.Await("a transfer to "+req.Target, func() bool { _, err := r.Clients[0].TransferLeader(r.Ctx, req); return err == nil })
		}
	}
	for _, tt := range []struct {
		name         string
		disturb      func(r *fleet.FailoverRig, round int)
		stallLimit   time.Duration
		sessionsStay bool
	}{
		{"primary is transferred", transfer(wire.TransferPartition), time.Second, true},
		{"metadata leader is transferred", transfer(wire.TransferMetadata), time.Second, true},
		{"link between nodes is closed", func(r *fleet.FailoverRig, round int) {
			from, to := round%3+1, (round+1+round/3%2)%3+1
			r.Block(from, to, true)
			r.Block(from, to, false)
		}, fleet.ClientStallLimit, false},
		{"connections of a node are reset", func(r *fleet.FailoverRig, round int) {
			r.Net.ResetSome(fleet.HostOf(round%3+1), rand.New(rand.NewPCG(uint64(round), 0)))
		}, fleet.ClientStallLimit, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fleet.RunFailoverRig(t, 1, func(r *fleet.FailoverRig) {
				r.Connect(3) // the operator
				senders := []*numberedSender{newNumberedSender(r, "single", 1, 1), newNumberedSender(r, "pipelined", 2, 16)}
				for round := range 6 {
					var sending sync.WaitGroup
					var over atomic.Bool
					for _, s := range senders {
						sending.Go(func() { s.sendUntil(&over, tt.stallLimit) })
					}
					time.Sleep(5 * time.Millisecond)
					tt.disturb(r, round)
					time.Sleep(5 * time.Millisecond)
					over.Store(true)
					sending.Wait()
					time.Sleep(time.Second)
				}
				if moves := r.Moves.Load(); tt.sessionsStay && moves > 0 {
					r.T.Errorf("%d sessions have moved", moves)
				}
				expectNumbered(r, senders)
			})
		})
	}
}

// numberedSender sends its name and ascending numbers to the partition of a FailoverRig.
type numberedSender struct {
	r        *fleet.FailoverRig
	name     string
	client   *client.Client
	producer *client.Producer // nil = it waits for each send
	window   int
	sent     int
}

func newNumberedSender(r *fleet.FailoverRig, name string, node, window int) *numberedSender {
	s := &numberedSender{r: r, name: name, client: r.Connect(node), window: window}
	if window > 1 {
		s.producer = s.client.Producer("s", "t", client.WithBatchMessages(2))
	}
	return s
}

func (s *numberedSender) next() client.Message {
	s.sent++
	return client.Message{Payload: []byte(s.name + strconv.Itoa(s.sent))}
}

// sendUntil keeps sends in flight, and expects each to succeed within a limit.
func (s *numberedSender) sendUntil(over *atomic.Bool, limit time.Duration) {
	for !over.Load() {
		ctx, cancel := context.WithTimeout(s.r.Ctx, limit)
		err := s.sendWindow(ctx)
		cancel()
		if err != nil {
			s.r.T.Errorf("%s send %d: %v", s.name, s.sent, err)
			return
		}
	}
}

func (s *numberedSender) sendWindow(ctx context.Context) error {
	if s.producer == nil {
		_, err := s.client.Send(ctx, "s", "t", wire.PartitionID(0), s.next())
		return err
	}
	for range s.window {
		if err := s.producer.Enqueue(ctx, s.next(), func(_ client.Confirmation, err error) {
			if err != nil {
				s.r.T.Errorf("%s send: %v", s.name, err)
			}
		}); err != nil {
			return err
		}
	}
	return s.producer.Flush(ctx)
}

// expectNumbered expects the partition to have exactly the messages of the senders, each in its order.
func expectNumbered(r *fleet.FailoverRig, senders []*numberedSender) {
	polled, err := r.Clients[0].Poll(r.Ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 100_000})
	if err != nil {
		r.T.Fatal(err)
	}
	defer polled.Release()
	stored := make([]int, len(senders))
	for m := range polled.Messages() {
		i := slices.IndexFunc(senders, func(s *numberedSender) bool { return bytes.HasPrefix(m.Payload, []byte(s.name)) })
		if stored[i]++; string(m.Payload) != senders[i].name+strconv.Itoa(stored[i]) {
			r.T.Fatalf("offset %d has %q, want number %d", m.Offset, m.Payload, stored[i])
		}
	}
	for i, s := range senders {
		if stored[i] != s.sent || s.sent == 0 {
			r.T.Errorf("%d of %d %s sends were stored", stored[i], s.sent, s.name)
		}
	}
}
