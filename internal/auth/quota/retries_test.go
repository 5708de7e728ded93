package quota

import (
	"testing"
	"time"
)

// senders are clients that each keep one request of a second's quota outstanding, and retry it on a new connection after a timeout.
type senders struct {
	id              string
	count           int
	within, timeout time.Duration
}

func TestRetriesShareTheQuota(t *testing.T) {
	const step = 100 * time.Millisecond
	length := 10 * time.Minute
	if testing.Short() {
		length = 2 * time.Minute
	}
	kafka := func(count int) senders { return senders{"kafka", count, 10 * time.Minute, 12 * time.Second} }
	http := func(count int) senders { return senders{"", count, 5 * time.Second, 5 * time.Second} }
	for name, test := range map[string]struct {
		groups  []senders
		longest time.Duration // for the first group
	}{
		"queue longer than the timeout": {[]senders{kafka(25)}, 35 * time.Second},
		"short wait among long ones":    {[]senders{http(1), kafka(10)}, 15 * time.Second},
		"long waits among a flood":      {[]senders{kafka(10), http(300)}, 35 * time.Second},
	} {
		type sender struct {
			senders
			client         *Client
			turn           Turn
			first, attempt time.Duration
			checked        bool
		}
		var all []*sender
		n := newNode(Entity{User: Name("a")}, 1000)
		for i, group := range test.groups {
			for range group.count {
				all = append(all, &sender{senders: group, client: n.Client("a", group.id), checked: i == 0})
			}
		}
		var paid, longest, ahead time.Duration
		for ; n.time < length; n.time += step {
			for _, s := range all {
				if s.checked {
					longest = max(longest, n.time-s.first)
				}
				switch waited := n.time - s.attempt; {
				case waited < 0:
				case s.client.Advance(&s.turn, ProducerByteRate, 1000, s.within-waited) == 0:
					s.turn, s.first, s.attempt, paid = Turn{}, n.time, n.time, paid+time.Second
				case waited >= s.timeout:
					s.turn.Refund()
					s.client, s.attempt = n.Client("a", s.id), n.time+3*step
				}
			}
			ahead = max(ahead, paid-n.time)
		}
		if longest > test.longest || ahead > 15*time.Second || paid < length*95/100 {
			t.Errorf("%s: the longest wait is %v; %v of the quota has passed, up to %v early", name, longest, paid, ahead)
		}
	}
}
