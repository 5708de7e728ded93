package http

import (
	"encoding/json"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestReplicaLag(t *testing.T) {
	t.Parallel()
	nodes := []wire.NodeState{{Name: "a", Reachable: true}, {Name: "b"}, {Name: "c", Reachable: true}}
	followers := func(b, c uint64) []wire.FollowerState {
		return []wire.FollowerState{{Node: 1, Match: b}, {Node: 2, Match: c}}
	}
	for name, c := range map[string]struct {
		group wire.GroupState
		want  string
	}{
		"behind and ahead of the commit index": {wire.GroupState{Commit: 10, Followers: followers(4, 11)}, "[0,6,0]"},
		"no response to this primary":          {wire.GroupState{Commit: 10, Followers: followers(0, 10)}, "[0,null,0]"},
		"unreachable primary":                  {wire.GroupState{Primary: 1, Commit: 10}, "[null,null,null]"},
		"no primary":                           {wire.GroupState{Primary: wire.NoNode, Commit: 10}, "[null,null,null]"},
	} {
		got, err := json.Marshal(each(viewReplicas(nodes, &c.group), func(r *replicaState) *uint64 { return r.Lag }))
		if err != nil || string(got) != c.want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.want)
		}
	}
}

func TestGroupLagIsUnknownWithoutPrimary(t *testing.T) {
	t.Parallel()
	topic := &wire.TopicActivity{Primaries: []uint32{0, wire.NoNode}, Groups: []wire.GroupActivity{{Name: "g", Behind: 5}}}
	if got := summarizeGroups(&wire.StreamActivity{}, topic, []wire.Group{{Name: "g"}}); len(got) != 1 || got[0].Lag != nil {
		t.Errorf("got %+v", got)
	}
}
