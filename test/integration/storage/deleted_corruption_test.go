package storage

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestSearchByTimePassesOnlyDeletedCorruption(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.Standalone)
		f.CreateTopic(1)
		var sent []string
		var seventh time.Time
		for offset := range 10 {
			if offset == 7 {
				seventh = time.Now()
			}
			sent = append(sent, fmt.Sprint("message ", offset))
			f.Send(1, sent[offset])
		}
		f.Stop(1) // which empties the cache
		f.Start(1, fleet.Standalone)
		f.Expect(1, sent...)
		file := f.Only(1, "streams/*/topics/*/partitions/0-*/*/*.log")
		previous := []byte("message 4")
		header := bytes.Index(f.ReadFile(1, file), previous) + len(previous)
		f.FlipBits(1, file, int64(header)+8, 1)
		c := f.Connect(1)
		trimAndSearch := func(before uint64) (*client.Polled, error) {
			_, err := c.DeleteRecords(t.Context(), "s.t", 0, before)
			if err != nil {
				t.Fatal(err)
			}
			return c.Poll(t.Context(), client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromTimestamp(uint64(seventh.UnixMicro()))})
		}
		_, err := trimAndSearch(5)
		if !errors.Is(err, wire.ErrCannotReadMessage) {
			t.Errorf("while the corrupt message is retained: %v", err)
		}
		polled, err := trimAndSearch(6)
		if err != nil || polled.Count != 3 {
			t.Errorf("after its deletion: %+v, %v", polled, err)
		}
	})
}
