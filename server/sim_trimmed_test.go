package server_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// trimmed is a topic whose segments go seconds after they were written. A node that was away for longer, or has lost its directory, gets it
// by copying segments and in no other way.
const trimmed = "trimmed"

var trimmedConfig = client.TopicConfig{
	MaxSize: 2 * wire.MinSegmentSize, Options: wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(wire.MinSegmentSize)}},
}

// large is the payload of a message of that topic.
func large(number int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", number), 8<<10) }

// fill writes a segment of it in a second or two.
func (w *world) fill(who string, rng *rand.Rand) {
	c := w.connect(who)
	defer w.disconnect(c, who)
	p := c.Producer(stream, trimmed, client.WithDeliveryTimeout(patience))
	for number := 0; w.pause(rng, 200*time.Millisecond); number++ {
		err := w.ask(who, "to send", func(ctx context.Context) error {
			conf, err := p.Send(ctx, client.Message{Payload: large(number)})
			if err == nil && conf.Known {
				w.ledger.mu.Lock()
				defer w.ledger.mu.Unlock()
				w.ledger.large[conf.Offset] = number
			}
			return err
		})
		if err != nil {
			p.Abandon()
		}
	}
}

// compareTrimmed looks whether all nodes have the same of that topic. A trim may be on its way to some of them.
func (w *world) compareTrimmed() {
	w.eventually(10, func() string {
		var firsts []uint64
		for _, n := range w.nodes {
			firsts = append(firsts, w.readTrimmed(n))
		}
		if slices.Min(firsts) == slices.Max(firsts) {
			return ""
		}
		return fmt.Sprintf("on the nodes %s begins at the offsets %v", trimmed, firsts)
	})
}

// readTrimmed looks whether a node has the end of it without a gap, and as it was acknowledged, and says where that begins.
func (w *world) readTrimmed(n *node) (first uint64) {
	c := w.connectTo("reader", n)
	defer w.disconnect(c, "reader")
	log := map[place]string{}
	w.readAll(c, n, trimmed, 0, log)
	first, last := ^uint64(0), uint64(0)
	for at := range log {
		first, last = min(first, at.offset), max(last, at.offset)
	}
	if len(log) > 0 && int(last-first) != len(log)-1 {
		w.fail("%s has %d messages of %s from offset %d to %d", n.name, len(log), trimmed, first, last)
	}
	for offset, number := range w.ledger.large {
		at := place{trimmed, 0, offset}
		if kept := len(log) == 0 || offset >= first; kept && log[at] != string(large(number)) {
			w.fail("%v %s has %.8q, message %d was acknowledged", at, n.name, log[at], number)
		}
	}
	return first
}
