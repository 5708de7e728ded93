package backup

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// The tests with transactional producers are in test/integration/services.
func TestGapRecords(t *testing.T) {
	t.Parallel()
	from, v := connect(t, whippettest.Start(t)), inDirectory(t)
	shop(t, from)
	send(t, from, "orders", 1, 1)
	if m := create(t, from, v); m.Format != 4 {
		t.Errorf("a backup without gap records has format %d", m.Format)
	}
	var next uint64
	appendGap := func(count uint32) {
		gap := record.AppendGap(nil, record.Position{Offset: next, Timestamp: 1}, count)
		for range 2 { // a client may repeat the request
			var err error
			next, err = from.RestoreMessages(t.Context(), wire.RestoreMessages{StreamID: 1, Records: gap})
			must(t, err)
		}
	}
	appendGap(record.MaxGap)
	appendGap(record.MaxGap)
	send(t, from, "orders", 0, 20)
	next += 200
	appendGap(1)
	first := create(t, from, v)
	appendGap(record.MaxGap)
	m := create(t, from, v)
	if p := m.Partitions[0]; m.Format != 5 || m.Messages != 210 || p.Next != next || p.Segments[0] != first.Partitions[0].Segments[0] {
		t.Errorf("%+v", m)
	}

	to := connect(t, whippettest.Start(t))
	for range 2 {
		must(t, Restore(t.Context(), to, v, m))
	}
	if d := cmp.Diff(poll(t, from, "orders", 0), poll(t, to, "orders", 0)); d != "" {
		t.Errorf("(-from +to)\n%s", d)
	}
	if again := create(t, to, inDirectory(t)).Partitions[0]; again.Next != next || again.Last != m.Partitions[0].Last {
		t.Errorf("the restored partition is %+v", again)
	}
	_, err := from.ExportMessages(t.Context(), wire.ExportMessages{StreamID: 1, Packed: true})
	if !errors.Is(err, wire.ErrFeatureUnavailable) {
		t.Errorf("the export of an older release: %v", err)
	}
}

// The statistics of a partition end at its last message, so they cannot give its bounds.
func TestCorruptFirstBatchBeforeAGapRecord(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 2)
	gap := record.AppendGap(nil, record.Position{Offset: 20, Timestamp: 1}, 5)
	_, err := c.RestoreMessages(t.Context(), wire.RestoreMessages{StreamID: 1, Records: gap})
	must(t, err)
	o := small
	o.export = func(ctx context.Context, q wire.ExportMessages) (*client.Polled, error) {
		if q.TopicID == 0 && q.PartitionID == 0 && q.Offset < 10 && !q.Extent {
			return nil, wire.ErrCannotReadMessage
		}
		return c.ExportMessages(ctx, q)
	}
	m, err := Create(t.Context(), c, inDirectory(t), o)
	if !errors.As(err, new(*IncompleteError)) || m.Missing != 10 || m.Messages != 10 || m.Partitions[0].Next != 25 {
		t.Fatalf("%+v: %v", m, err)
	}
}

func TestVerifyRejectsMarkersAndCorruptGaps(t *testing.T) {
	s, gap := Segment{First: 5, Next: 6}, recordtest.Gap(5, 1000, 1)
	if _, err := s.check(gap); err != nil {
		t.Fatal(err)
	}
	gap[16]++ // the timestamp
	for name, b := range map[string][]byte{"corrupt gap": gap, "marker": recordtest.Marker(5, 1000, txn.Producer{ID: 1}, 16, true)} {
		if sound, err := s.check(b); sound != 0 || !errors.As(err, new(*CorruptError)) {
			t.Errorf("%s: %d intact bytes: %v", name, sound, err)
		}
	}
}
