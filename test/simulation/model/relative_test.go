package model

import (
	"errors"
	"testing"
)

func TestRelativeCommandHasOneTarget(t *testing.T) {
	for name, c := range map[string]struct {
		position  Position
		cleanup   Cleanup
		otherTrim uint64
		logStart  uint64
		seen      []uint64
		twice     bool
	}{
		"once, with a stale read":      {seen: []uint64{0, 5, 0, 5}},
		"trimmed twice":                {seen: []uint64{5, 7}, twice: true},
		"another trim":                 {otherTrim: 5, seen: []uint64{5, 7}},
		"another trim that ends lower": {otherTrim: 4, seen: []uint64{5, 7}, twice: true},
		"a queue follows retention":    {position: QueueOffset, cleanup: BySize, seen: []uint64{5, 7}},
		"a queue is reset twice":       {position: QueueOffset, cleanup: ByAge, seen: []uint64{5, 7}, twice: true},
		"a seek to the log start":      {position: GroupOffset, logStart: 7, seen: []uint64{5, 7}},
		"a seek beyond the log start":  {position: GroupOffset, logStart: 6, seen: []uint64{5, 7}, twice: true},
		"a group ignores retention":    {position: GroupOffset, cleanup: BySize, seen: []uint64{5, 7}, twice: true},
	} {
		h, p := New(func() Time { return 1 }), Partition{Topic: "t"}
		h.AddTopic(p.Topic, c.cleanup)
		h.Trim(p, c.otherTrim)
		r := h.Relative(c.position, p, 0)
		r.SawLogStart(c.logStart)
		var err error
		for _, offset := range c.seen {
			err = errors.Join(err, h.Observe(r, offset))
		}
		if (err != nil) != c.twice {
			t.Errorf("%s: %v", name, err)
		}
	}
}
