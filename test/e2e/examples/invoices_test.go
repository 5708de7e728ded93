package examples

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// Two instances are killed in turn while orders are waiting, so most kills hit a transaction.
func TestInvoicesExactlyOnce(t *testing.T) {
	b := example(t, "invoices")
	b.topic("orders", 3)
	const rounds, perRound = 6, 60
	instances := []string{"a", "b"}
	running := []*process{b.start("a"), b.start("b")}
	for round := range rounds {
		i := round % 2
		before := len(running[i].printed())
		b.send("orders", numbered(round*perRound, (round+1)*perRound)...)
		b.until("an invoice of the instance, or of all orders", func() bool {
			return len(running[i].printed()) > before || b.billed() == (round+1)*perRound
		})
		running[i].kill()
		running[i] = b.start(instances[i])
	}
	b.until("the offsets of all orders", func() bool { return b.billed() == rounds*perRound })
	for topic, prefix := range map[string]string{"invoices": "invoice for ", "ledger": "sold "} {
		var got, want []string
		for _, order := range numbered(0, rounds*perRound) {
			want = append(want, prefix+order)
		}
		b.until("all messages of "+topic, func() bool {
			got = slices.Concat(b.contents(topic, 0), b.contents(topic, 1), b.contents(topic, 2))
			return len(got) >= len(want)
		})
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%s has %d messages for %d orders: %q", topic, len(got), len(want), got)
		}
	}
	for _, p := range running {
		p.kill()
	}
}

// billed counts the orders whose offsets the group has committed.
func (b *bench) billed() (orders int) {
	for partition := range uint32(3) {
		if r, err := b.ConsumerOffset(b.ctx, wire.GroupConsumer(wire.Name("billing")), "shop", "orders", partition); err == nil {
			orders += int(r.StoredOffset) + 1
		}
	}
	return orders
}
