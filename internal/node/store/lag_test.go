package store

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

func TestLagPosition(t *testing.T) {
	for _, c := range []struct {
		name             string
		lag              wire.Lag
		first, end, next uint64
	}{
		{"caught up", wire.Lag{Stored: true, Offset: 9}, 0, 10, 10},
		{"a message arrived during the query", wire.Lag{Stored: true, Offset: 9}, 0, 11, 10},
		{"the first message arrived during the query", wire.Lag{}, 0, 1, 0},
		{"no stored offset", wire.Lag{}, 4, 10, 4},
		{"rewound", wire.Lag{Stored: true, Offset: wire.OffsetBeforeFirst}, 0, 10, 0},
		{"its next message was deleted", wire.Lag{Stored: true, Offset: 1}, 4, 10, 4},
		{"purged during the query", wire.Lag{Stored: true, Offset: 9}, 0, 0, 0},
	} {
		setPosition(&c.lag, partition.Stats{FirstOffset: c.first, NextOffset: c.end, CurrentOffset: max(c.end, 1) - 1, Messages: c.end - c.first})
		if c.lag.Next != c.next || c.lag.End != c.end {
			t.Errorf("%s: next %d, end %d; want %d, %d", c.name, c.lag.Next, c.lag.End, c.next, c.end)
		}
	}
}
