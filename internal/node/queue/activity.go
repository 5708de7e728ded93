package queue

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// activityQuery takes the id of a subscription.
var activityQuery = route.Query[uint64, wire.QueueActivity]{
	Kind: route.QueryQueueActivity, Effect: command.Read, Primary: true,
	Request: func(c *route.Coder, subscription *uint64) { c.Fixed(subscription) },
	Reply: func(c *route.Coder, a *wire.QueueActivity) {
		c.Fixed(&a.Known, &a.IdleMillis, &a.NextDueMillis, &a.Scheduled, &a.Blocked, &a.BlockedMillis)
	},
}

// addActivity asks only for the partitions that have just reported their progress, so that an outage is not waited for twice.
func (s *Service) addActivity(ctx context.Context, queues []Subscribed, progress [][]wire.QueuePartition) {
	var items []route.Item[uint64, wire.QueueActivity]
	var asked []*wire.QueuePartition
	for i, sub := range queues {
		for j, item := range activityQuery.Items(store.KeysOf(sub.Topic), sub.ID) {
			if !progress[i][j].Unavailable {
				items = append(items, item)
				asked = append(asked, &progress[i][j])
			}
		}
	}
	activityQuery.Report(ctx, s.cfg.Router, items)
	for i, item := range items {
		p := asked[i]
		p.Activity = item.Out
		if p.Problem == "" && p.Activity.Blocked > 0 {
			p.Problem = fmt.Sprintf("messages wait for a scheduled one with their key: %d of them are due", p.Activity.Blocked)
		}
	}
}

func (s *Service) runActivity(ctx context.Context, j *route.Job, subscription uint64) (wire.QueueActivity, error) {
	q, err := s.openQueue(ctx, j, subscription)
	if err != nil {
		return wire.QueueActivity{}, err
	}
	return q.activity(), nil
}

// activity is unknown for a closed queue.
func (q *Local) activity() (a wire.QueueActivity) {
	_ = q.update(func(d *share.Dispatcher) {
		a.Known = true
		if !q.attended() {
			q.observe()
			idle := q.history.State(time.Duration(q.now)*time.Microsecond, 0, 0).Unattended
			a.IdleMillis = max(1, uint64(idle.Milliseconds()))
		}
		now := q.s.cfg.Clock.Now()
		millisUntil := func(at uint64) uint64 { return max(1, (at-min(at, now))/1000) }
		pending := d.Pending()
		a.Scheduled = pending.Count
		in, retrying := d.FirstRetry()
		if retrying && (pending.Next == 0 || now+in < pending.Next) {
			a.NextDueMillis = millisUntil(now + in)
		} else if pending.Next != 0 {
			a.NextDueMillis = millisUntil(pending.Next)
		}
		blocked, until := d.Blocked()
		if blocked > 0 {
			a.Blocked = blocked
			a.BlockedMillis = millisUntil(until)
		}
	})
	return a
}
