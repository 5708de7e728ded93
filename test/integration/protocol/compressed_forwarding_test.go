package protocol

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// alignedPoll is a poll with the trailing byte that lets its reply end at a batch boundary.
type alignedPoll struct{ *wire.PollMessages }

func (p alignedPoll) Append(dst []byte) []byte { return append(p.PollMessages.Append(dst), 1) }

func TestAlignedPollsEndAtBatchBoundaries(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		negotiateCompression(f.Raw)
		for i, letters := range []string{"abc", "def", "ghi"} {
			b := compressedForm(t, fleet.Batch(t, repetitive(letters)...), compressed.LZ4)
			if _, err := sendAs(f.Raw, uint64(100+i), f.Stream, f.Topic, b); err != nil {
				t.Fatal(err)
			}
		}
		for _, node := range []int{f.Entry, f.Far[0]} {
			r, plainOnly := negotiateCompression(f.Nodes.Login(node)), f.Nodes.Login(node)
			for _, c := range []struct {
				from           uint64
				count          uint32
				aligned, exact string
			}{{0, 9, "(abc)(def)(ghi)", "(abc)(def)(ghi)"}, {0, 2, "ab", "ab"}, {1, 3, "bc", "bcd"}, {1, 7, "bc(def)", "bc(def)gh"}} {
				poll := fleet.PollRequest(f.Stream, f.Topic, 0, c.from, c.count)
				fleet.Eventually(t, func() bool { return describePolled(t, r.Do(poll)) == c.exact })
				fleet.Eventually(t, func() bool { return describePolled(t, r.Do(alignedPoll{poll})) == c.aligned })
				fleet.Eventually(t, func() bool { return describePolled(t, r.Do(&wire.AwaitMessages{PollMessages: *poll})) == c.aligned })
				fleet.Eventually(t, func() bool { return len(describePolled(t, plainOnly.Do(alignedPoll{poll}))) == int(c.count) })
			}
		}
	})
}

func TestPrimaryAppliesItsLimitToAForwardedRestore(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 1)
		n.Halt(2)
		n.Change = func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 }
		n.Restart(2)
		n.Move(stream, topic, 0, 2)
		restore := &wire.RestoreMessages{Records: compressedForm(t, fleet.Batch(t, strings.Repeat("x", 100<<10)), compressed.LZ4)}
		r, code := negotiateCompression(n.Login(0)), wire.ErrTransientNotAccepted
		fleet.Eventually(t, func() bool { code = r.Do(restore).Code(); return code != wire.ErrTransientNotAccepted })
		if code != wire.ErrTooBigMessagePayload {
			t.Errorf("status %d", code)
		}
	})
}
