package grouplag

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func positionIn(partition int, group string, next uint64) lagPosition {
	return lagPosition{lagKey: lagKey{partition: store.Key{ID: uint32(partition)}, group: group}, next: next, messages: 1}
}

// On a slow disk, a scrape measures only 100 of the 1,001 lags. The stuck group comes last.
func TestBusyGroupsCannotDisplaceAnAge(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const busy = 1000
		stuckSince := time.Now().Add(-time.Hour)
		read := func(p *lagPosition) (time.Duration, bool) {
			time.Sleep(5 * time.Millisecond) // the disk
			if p.group == "stuck" {
				return time.Since(stuckSince), true
			}
			return time.Second, true
		}
		var ages lagAges
		for scrape := range 40 {
			var positions []lagPosition
			for i := range busy {
				positions = append(positions, positionIn(i, "busy", uint64(scrape)))
			}
			positions = append(positions, positionIn(busy, "stuck", 7))
			began := time.Now()
			unmeasured := ages.update(positions, read)
			if time.Since(began) > 500*time.Millisecond || unmeasured < busy-100 {
				t.Fatalf("scrape %d took %v, and left %d unmeasured", scrape, time.Since(began), unmeasured)
			}
			got := positions[busy].age
			if scrape >= busy/100 && (got-time.Since(stuckSince)).Abs() > time.Second {
				t.Fatalf("scrape %d: the age is %v, want %v", scrape, got, time.Since(stuckSince))
			}
			time.Sleep(15 * time.Second)
		}
	})
}

func TestAgeIsReadAgainOnlyIfItMayHaveChanged(t *testing.T) {
	for _, c := range []struct {
		name    string
		blocked bool
		pause   time.Duration
		change  func(*lagPosition)
		second  time.Duration // the result of a second read
		want    time.Duration
	}{
		{"the same offset", false, 15 * time.Second, func(*lagPosition) {}, time.Second, time.Hour + 15*time.Second},
		{"another offset", false, 15 * time.Second, func(p *lagPosition) { p.next++ }, time.Second, time.Second},
		{"a purge", false, 15 * time.Second, func(p *lagPosition) { p.generation++ }, time.Second, time.Second},
		{"no lag", false, 15 * time.Second, func(p *lagPosition) { p.messages = 0 }, time.Second, 0},
		{"an aborted transaction", true, 15 * time.Second, func(p *lagPosition) { p.blocked = false }, 0, 0},
		{"compaction", false, time.Minute, func(*lagPosition) {}, time.Second, time.Second},
		{"a failed read", false, time.Minute, func(*lagPosition) {}, unreadableAge, time.Hour + time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var ages lagAges
				p := positionIn(0, "g", 7)
				p.blocked = c.blocked
				ages.update([]lagPosition{p}, func(*lagPosition) (time.Duration, bool) { return time.Hour, true })
				time.Sleep(c.pause)
				c.change(&p)
				positions := []lagPosition{p}
				ages.update(positions, func(*lagPosition) (time.Duration, bool) { return c.second, true })
				if positions[0].age != c.want {
					t.Errorf("the age is %v, want %v", positions[0].age, c.want)
				}
			})
		})
	}
}

func TestAgeOfAnUnreadableRecordGrows(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var ages lagAges
		for i, c := range []struct {
			next       uint64
			read, want time.Duration
		}{
			{7, unreadableAge, 0},
			{7, unreadableAge, 15 * time.Second},
			{7, unreadableAge, 30 * time.Second},
			{8, unreadableAge, 0},
			{8, time.Hour, time.Hour},     // a failed read is repeated at once
			{9, unreadableAge, time.Hour}, // the age of the previous record stands in
			{9, unreadableAge, time.Hour + 15*time.Second},
		} {
			positions := []lagPosition{positionIn(0, "g", c.next)}
			unmeasured := ages.update(positions, func(*lagPosition) (time.Duration, bool) { return c.read, true })
			got := positions[0].age.Truncate(time.Second)
			if got != c.want || (unmeasured == 1) != (c.read == unreadableAge) {
				t.Errorf("scrape %d: the age is %v with %d unmeasured, want %v", i, got, unmeasured, c.want)
			}
			time.Sleep(15 * time.Second)
		}
	})
}
