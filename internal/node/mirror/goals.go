package mirror

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
)

// maxGoals bounds the goals of a copy that lags. Beyond it every other one is dropped, which can only overstate the lag.
const maxGoals = 32

// goal is where the source's log ended at a time.
type goal struct {
	end uint64
	at  time.Time
}

// goals are those that a copy has not reached, oldest first.
type goals []goal

func (g *goals) add(end uint64, at time.Time) {
	switch n := len(*g); {
	case n > 0 && (*g)[n-1].end == end:
		*g = (*g)[:n-1]
	case n == scale.MirrorGoals.Or(maxGoals):
		for i := range n / 2 {
			(*g)[i] = (*g)[2*i]
		}
		*g = (*g)[:n/2]
	}
	*g = append(*g, goal{end, at})
}

// reach removes the goals up to an offset. It returns the time of the last of them, or else previous.
func (g *goals) reach(end uint64, previous time.Time) time.Time {
	n := 0
	for ; n < len(*g) && (*g)[n].end <= end; n++ {
		previous = (*g)[n].at
	}
	*g = append((*g)[:0], (*g)[n:]...)
	return previous
}
