package client

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// afterFirstPoll runs before the consumer gets the first reply with messages.
type afterFirstPoll struct {
	ran atomic.Bool
	run func()
}

func (h *afterFirstPoll) OnPoll(messages, _ int, _ time.Duration, _ error) {
	if messages > 0 && !h.ran.Swap(true) {
		h.run()
	}
}

// A member that misses a generation rereads its offsets. The messages that a poll in flight has committed are still delivered.
func TestCommitOnPollDeliversSlowPollAcrossRebalance(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		s := newFake(t, 1)
		c := s.connect(t, WithHooks(&afterFirstPoll{run: func() {
			s.set(func() { s.generation += 2 })
			time.Sleep(2 * groupInterval) // virtual
		}}))
		fill(t, c, 0, 0, 6)
		s.set(func() { s.assigned, s.generation = []uint32{0}, 1 })
		var got []uint64
		for m, err := range c.Consumer(stream, topic, "g", InGroup(), CommitOnPoll(), WithPollMessages(3)).Messages(within(t, hangLimit)) {
			if err != nil {
				t.Fatal(err)
			}
			if got = append(got, m.Offset); m.Offset == 5 {
				break
			}
		}
		if !slices.Equal(got, []uint64{0, 1, 2, 3, 4, 5}) {
			t.Errorf("delivered offsets %v", got)
		}
	})
}
