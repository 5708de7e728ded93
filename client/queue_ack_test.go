package client

import (
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestAcknowledgeMergesAcceptsAndRepeatsTransientFailures(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		ack := func(kind wire.AckKind, token, offset uint64, count uint32) wire.Acknowledgement {
			return wire.Acknowledgement{Receipt: wire.Receipt{Token: token, Offset: offset}, Count: count, Kind: kind}
		}
		accept, release := wire.AckAccept, wire.AckRelease
		merged := []wire.Acknowledgement{
			ack(accept, 1, 0, 2), ack(accept, 1, 3, 1), ack(accept, 2, 4, 1), ack(release, 2, 5, 1), ack(release, 2, 6, 1),
		}
		requests := [][]wire.Acknowledgement{merged, merged, merged[1:2]}
		replies := []wire.Deliveries{{Refusal: wire.Refusal{Code: wire.ErrTransientNotAccepted}}, {Failed: []wire.FailedAck{
			{Index: 1, Refusal: wire.Refusal{Code: wire.ErrTransientNotCommitted}},
			{Index: 4, Refusal: wire.Refusal{Code: wire.ErrLockLost, Reason: "expired"}},
		}}, {}}
		s := newFake(t, 1)
		s.on(func(r *fakeRequest) verdict {
			if r.command != wire.CodeAcknowledgeMessages {
				return verdict{}
			}
			var got wire.AcknowledgeMessages
			if err := got.Decode(r.body); err != nil || !slices.Equal(got.Acks, requests[r.n]) {
				t.Errorf("request %d: %v, %v", r.n, got.Acks, err)
			}
			return verdict{kind: say, reply: &replies[r.n]}
		})
		err := s.connect(t).Queue("s", "t", "q").Acknowledge(t.Context(), append(merged[1:], ack(accept, 1, 1, 1), ack(accept, 1, 0, 1))...)
		if !errors.Is(err, wire.ErrLockLost) || err.Error() != "release offset 6 of partition 0: expired" {
			t.Errorf("got %v", err)
		}
		if n := s.counted(wire.CodeAcknowledgeMessages); n != len(requests) {
			t.Errorf("%d requests", n)
		}
	})
}
