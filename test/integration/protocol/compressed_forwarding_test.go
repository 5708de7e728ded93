package server

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

// alignedPoll is a poll with the trailing byte that lets its reply end at a batch boundary.
type alignedPoll struct{ *wire.PollMessages }

func (p alignedPoll) Append(dst []byte) []byte { return append(p.PollMessages.Append(dst), 1) }

func TestAlignedPollsEndAtBatchBoundaries(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		negotiateCompression(f.raw)
		for i, letters := range []string{"abc", "def", "ghi"} {
			b := compressedForm(t, batch(t, repetitive(letters)...), compressed.LZ4)
			if _, err := sendAs(f.raw, uint64(100+i), f.stream, f.topic, b); err != nil {
				t.Fatal(err)
			}
		}
		for _, node := range []int{f.entry, f.far[0]} {
			r, plainOnly := negotiateCompression(f.nodes.login(node)), f.nodes.login(node)
			for _, c := range []struct {
				from           uint64
				count          uint32
				aligned, exact string
			}{{0, 9, "(abc)(def)(ghi)", "(abc)(def)(ghi)"}, {0, 2, "ab", "ab"}, {1, 3, "bc", "bcd"}, {1, 7, "bc(def)", "bc(def)gh"}} {
				poll := pollRequest(f.stream, f.topic, 0, c.from, c.count)
				eventually(t, func() bool { return describePolled(t, r.do(poll)) == c.exact })
				eventually(t, func() bool { return describePolled(t, r.do(alignedPoll{poll})) == c.aligned })
				eventually(t, func() bool { return describePolled(t, r.do(&wire.AwaitMessages{PollMessages: *poll})) == c.aligned })
				eventually(t, func() bool { return len(describePolled(t, plainOnly.do(alignedPoll{poll}))) == int(c.count) })
			}
		}
	})
}

func TestPrimaryAppliesItsLimitToAForwardedRestore(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		stream, topic := n.topicOn(n.login(0), 1)
		n.halt(2)
		n.change = func(c *Config) { c.Bus.MaxMessage = 64 << 10 }
		n.restart(2)
		n.move(stream, topic, 0, 2)
		restore := &wire.RestoreMessages{Records: compressedForm(t, batch(t, strings.Repeat("x", 100<<10)), compressed.LZ4)}
		r, code := negotiateCompression(n.login(0)), wire.ErrTransientNotAccepted
		eventually(t, func() bool { code = r.do(restore).code(); return code != wire.ErrTransientNotAccepted })
		if code != wire.ErrTooBigMessagePayload {
			t.Errorf("status %d", code)
		}
	})
}
