package presence

import (
	"slices"
	"testing"
)

func TestPace(t *testing.T) {
	busy := load{backlogged: true}
	late := load{backlogged: true, late: true}
	overdue := load{backlogged: true, overdue: true}
	saturated := load{backlogged: true, late: true, awake: 1600}
	for _, c := range []struct {
		name  string
		ticks []load
		want  []int
	}{
		{"slow start", []load{busy, busy, busy, busy}, []int{64, 128, 256, 256}},
		{"a late tick halves, and ends the slow start", []load{busy, busy, late, busy, late, late, late, busy},
			[]int{64, 128, 64, 72, 36, 18, 9, 13}},
		{"a delayed tick only ends the slow start", []load{busy, {backlogged: true, delayed: true}, busy}, []int{64, 64, 72}},
		{"minimum", []load{late, late, late}, []int{16, 8, 8}},
		{"minimum of a saturated shard", []load{saturated, saturated}, []int{100, 100}},
		{"a dying node does not slow down its failover", []load{overdue, overdue, busy}, []int{32, 32, 64}},
		{"unused slots are given up", []load{busy, busy, {held: 50}, {}}, []int{64, 128, 50, 32}},
		{"a new backlog starts afresh", []load{late, late, {}, busy}, []int{16, 8, 32, 64}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPace()
			var got []int
			for _, l := range c.ticks {
				p.tick(l)
				got = append(got, p.slots)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("slots %v, want %v", got, c.want)
			}
		})
	}
}

func TestPingIsLateOnlyWhenItArrives(t *testing.T) {
	s := newScene(t)
	s.do([]string{"nodes", "3"})
	s.do([]string{"tick", "4"})
	table := s.nodes[0].table
	s.do([]string{"pause", "2"})
	s.do([]string{"tick", "5"})
	table.Pace(0, 0)
	if table.pace.slots != InitialSlots {
		t.Errorf("%d slots while a ping is missing", table.pace.slots)
	}
	s.do([]string{"go", "2"})
	s.do([]string{"tick", "1"})
	table.Pace(0, 0)
	if table.pace.slots != InitialSlots/2 {
		t.Errorf("%d slots after a late ping", table.pace.slots)
	}
}
