package simulation

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestLeaderMustBeNamedUnlessItLacksAQuorum(t *testing.T) {
	for _, tt := range []struct {
		matches []uint64
		want    bool
	}{
		{nil, true}, {[]uint64{10}, true}, {[]uint64{0, 10}, true}, {[]uint64{0}, false}, {[]uint64{0, 9}, false},
	} {
		g := wire.GroupState{Commit: 10}
		for _, match := range tt.matches {
			g.Followers = append(g.Followers, wire.FollowerState{Match: match})
		}
		if got := canCommit(g); got != tt.want {
			t.Errorf("followers at %v: %t", tt.matches, got)
		}
	}
}
