package partition

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

func (s *shelf) preview(r Retention, limit uint64) (d wire.Deletion) {
	s.t.Helper()
	o, err := s.p.Outlook(r, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	o.AddTo(&d, Excess(limit, [][]segment.Info{o.Sizes()})[0])
	return d
}

func hourlyShelf(t *testing.T, segmentBytes int64) *shelf {
	s := newShelf(t, segmentBytes)
	for range 30 {
		s.send(2, 500)
		s.clock.Advance(time.Hour)
	}
	return s
}

func TestOutlookMatchesWhatRetentionDeletes(t *testing.T) {
	for name, fill := range map[string]func() *shelf{
		"one segment": func() *shelf { return hourlyShelf(t, 1<<20) },
		"segments":    func() *shelf { return hourlyShelf(t, 5000) },
		"trimmed": func() *shelf {
			s := hourlyShelf(t, 5000)
			s.run(&Cut{Kind: TrimBelow, Value: 3})
			return s
		},
		"many objects": func() *shelf { return tieredShelf(t, listedObjects+40, listedObjects+30) },
	} {
		for _, expiry := range []uint64{7000, day / 2, never} {
			for _, limit := range []uint64{1, 9000, 30_000, never} {
				s, r := fill(), keepAll()
				r.Expiry = expiry
				before, d := s.p.Stats(), s.preview(r, limit)
				for range 4 {
					s.due(s.limited(r, limit))
					s.clock.Advance(time.Second) // for the delay of a seal
				}
				after := s.p.Stats()
				if d.Stored != before.Messages || d.Records != before.Messages-after.Messages || d.Bytes != before.Bytes-after.Bytes ||
					(d.Emptied == 1) != (after.Messages == 0 && expiry >= day/2) {
					t.Errorf("%s, expiry %d, limit %d: predicted %+v, but %+v became %+v", name, expiry, limit, d, before, after)
				}
			}
		}
	}
}

// A busy partition's only segment is not due at the moment of the change, however short the expiry is.
func TestOutlookCountsExpiredMessagesOfASegmentThatStays(t *testing.T) {
	s, r := hourlyShelf(t, 1<<20), keepAll()
	s.send(1, 1)
	r.Expiry = 7000
	if d := s.preview(r, never); d != (wire.Deletion{Stored: 61, Later: 60}) {
		t.Errorf("got %+v", d)
	}
}
