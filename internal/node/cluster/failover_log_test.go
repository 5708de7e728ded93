package cluster

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
)

func TestFailoverLog(t *testing.T) {
	t.Parallel()
	// step is an observation of node a that is repeated. The last repetition must log want, and the others nothing.
	type step struct {
		times        int
		alive        string
		leader, term uint64
		partitions   []uint64 // their leaders
		want         string
	}
	const unreachable = ` cause="a majority of the nodes is unreachable"`
	started := step{1, "abc", 2, 1, []uint64{1, 2}, `INFO "leader elected" group=metadata leader=b term=1`}
	for name, steps := range map[string][]step{
		"an ordinary election": {
			started,
			{1, "ac", 2, 1, []uint64{1, 2}, `WARN "peer lost" node=b reachable=2/3`},
			{8, "ac", 0, 2, []uint64{1, 0}, ""},
			{1, "ac", 3, 2, []uint64{1, 3}, `INFO "leader elected" group=metadata leader=c term=2; INFO "leader elected" partition=s/t/1 leader=c`},
			{1, "abc", 3, 2, []uint64{1, 3}, `INFO "peer recovered" node=b reachable=3/3`},
		},
		"a sleeping leader survives alone": {
			{1, "abc", 1, 1, []uint64{1}, `INFO "leader elected" group=metadata leader=a term=1`},
			{1, "a", 1, 1, []uint64{1}, `WARN "peer lost" node=b reachable=1/3; WARN "peer lost" node=c reachable=1/3`},
			{1, "a", 1, 1, []uint64{1}, `ERROR "quorum lost" reachable=1/3` + unreachable},
			{30, "a", 1, 1, []uint64{1}, ""},
			{1, "ab", 1, 1, []uint64{1}, `INFO "peer recovered" node=b reachable=2/3; INFO "quorum restored" reachable=2/3`},
		},
		"reachable nodes cannot vote": {
			started,
			{10, "abc", 0, 1, []uint64{0, 0}, `ERROR "quorum lost" reachable=3/3 cause="the reachable nodes cannot elect a leader"`},
		},
		"a quick start": {{9, "a", 0, 0, nil, ""}, started},
		"a slow start": {
			{10, "a", 0, 0, nil, `WARN "waiting for quorum" reachable=1/3` + unreachable},
			{1, "ab", 2, 1, nil, started.want + `; INFO "quorum established" reachable=2/3`},
		},
		"many elections": {
			started,
			{1, "abc", 2, 1, []uint64{1, 2, 2, 2, 2}, ""},
			{1, "abc", 2, 1, []uint64{1, 1, 3, 3, 3}, `INFO "leader elected" partitions=4 leaders=a:1,c:3`},
		},
		"one partition has no quorum": {
			started,
			{10, "abc", 2, 1, []uint64{1, 0}, `ERROR "partition quorum lost" partitions=1 first=s/t/1`},
			{30, "abc", 2, 1, []uint64{1, 0}, ""},
			{1, "abc", 2, 1, []uint64{1, 2}, `INFO "partition quorum restored"`},
		},
		"deleted partitions are forgotten": {started, {1, "abc", 2, 1, nil, ""}, {1, "abc", 2, 1, []uint64{3, 3}, ""}},
	} {
		var out strings.Builder
		f := NewFailoverLog(slog.New(slog.NewTextHandler(&out, nil)), new(Events), 1)
		for i, s := range steps {
			o := Observation{Leader: s.leader, Term: s.term}
			for i, node := range []string{"a", "b", "c"} {
				o.Nodes = append(o.Nodes, ObservedNode{ID: uint64(i) + 1, Name: node, Alive: strings.Contains(s.alive, node), Voter: true})
			}
			var partitions []PartitionLeader
			for id, leader := range s.partitions {
				partitions = append(partitions, PartitionLeader{replica.GroupID(id), "s", "t", uint32(id), leader})
			}
			o.Partitions = slices.Values(partitions)
			for left := s.times - 1; left >= 0; left-- {
				out.Reset()
				f.Observe(o)
				var lines []string
				for line := range strings.Lines(out.String()) {
					_, line, _ = strings.Cut(strings.TrimSpace(line), "level=")
					lines = append(lines, strings.Replace(line, "msg=", "", 1))
				}
				if got := strings.Join(lines, "; "); left == 0 && got != s.want || left > 0 && got != "" {
					t.Errorf("%s, step %d with %d repetitions left:\n got %s\nwant %s", name, i, left, got, s.want)
				}
			}
		}
	}
}

func TestFailoverLogVisitsManyPartitionsRarelyDuringElections(t *testing.T) {
	var out strings.Builder
	f, visits := NewFailoverLog(slog.New(slog.NewTextHandler(&out, nil)), new(Events), 1), 0
	o := Observation{Leader: 1, Term: 1, Nodes: []ObservedNode{{ID: 1, Name: "a", Alive: true, Voter: true}}}
	o.Partitions = func(yield func(PartitionLeader) bool) {
		visits++
		for id := range uint64(2 * partitionsPerUrgentObservation) {
			if !yield(PartitionLeader{Group: replica.GroupID(id), Leader: min(id, 1)}) {
				return
			}
		}
	}
	for i := 1; i <= electionLimit; i++ {
		f.Observe(o)
		if lost := strings.Contains(out.String(), "partition quorum lost"); lost != (i == electionLimit) {
			t.Fatalf("after %d observations: %s", i, &out)
		}
	}
	if visits != 4 {
		t.Errorf("%d of %d observations visited the partitions, want every third", visits, electionLimit)
	}
}
