package disks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

// committingGroups take turns. A commit that is repeated after a power failure would hide a loss in its own group, but not in the others.
const committingGroups = 8

// commit is an acknowledged commit of a group, whose metadata is an ascending number.
type commit struct {
	group  string
	number int
	at     time.Time
}

// commitLedger has what the committing groups were told.
type commitLedger struct {
	mu       sync.Mutex
	verified [committingGroups]time.Time // when the group's last commit was read back
	lost     []commit
}

// commitNumbers reads each group's commit back before it replaces it. It continues while the producers are paused.
func (l *load) commitNumbers(ctx context.Context) {
	var last [committingGroups]commit
	ticker := time.NewTicker(2 * pace)
	defer ticker.Stop()
	for number := 1; ctx.Err() == nil; number++ {
		<-ticker.C
		index := number % committingGroups
		group := fmt.Sprint("committer-", index)
		began := time.Now()
		fetched, err := l.admin.FetchOffsets(ctx, group)
		if errors.Join(err, fetched.Error()) != nil {
			continue
		}
		stored, _ := strconv.Atoi(fetched["events"][0].Metadata) // 0 if there is no commit
		l.commits.verify(index, last[index], stored, began)
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "events", LeaderEpoch: -1, Metadata: strconv.Itoa(number)})
		if l.admin.CommitAllOffsets(ctx, group, offsets) == nil {
			last[index] = commit{group, number, time.Now()}
		}
	}
}

func (c *commitLedger) verify(index int, acknowledged commit, stored int, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if acknowledged.number > 0 {
		c.verified[index] = began
	}
	if stored < acknowledged.number {
		c.lost = append(c.lost, acknowledged)
	}
}

// checkCommits waits until each group has read a commit back, and reports those that were missing.
func (l *load) checkCommits() {
	began := time.Now()
	c := &l.commits
	harness.Eventually(l.t, 3*harness.Patience, "the commits of all groups", func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if slices.ContainsFunc(c.verified[:], began.After) {
			return harness.ErrNotYet
		}
		return nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, lost := range c.lost {
		if !slices.ContainsFunc(l.risks, func(r risk) bool { return r.covers(lost.at, false) }) {
			l.t.Errorf("%s has lost commit %d, which was acknowledged %v ago", lost.group, lost.number, time.Since(lost.at))
		}
	}
	c.lost = nil
}
