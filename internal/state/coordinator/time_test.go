package coordinator

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

func TestOffsetsAgeByTheClockAndSessionsDoNot(t *testing.T) {
	r := stableRig(t)
	wall := clock.NewManual(1 << 50)
	r.leader.cfg.Clock = wall
	r.want(r.commit(from("m1", 1), offset(0, 1)), nil)
	wall.Jump(time.Hour)
	r.pass(0)
	r.want(r.heartbeat(from("m1", 1)), nil)
	r.pass(2 * OffsetRetention)
	r.expire(2*OffsetRetention, never)
	r.wantOffsets(1)
	wall.Jump(2 * OffsetRetention)
	r.expire(0, never)
	r.wantOffsets(0)
}

// heldClock is a clock whose cutoff does not advance, as after a large step forward or while the peers disagree with it.
type heldClock struct{ clock.Clock }

func (heldClock) Cutoff(uint64) uint64 { return 0 }

func TestEmptyGroupsExpireWhileTheClockDelaysExpiry(t *testing.T) {
	for _, step := range []time.Duration{0, 2 * OffsetRetention, -2 * OffsetRetention} {
		r := newRig(t)
		wall := clock.NewManual(1 << 50)
		r.leader.cfg.Clock = heldClock{wall}
		expireAfter := func(minutes int) {
			for range minutes {
				wall.Advance(time.Minute)
				r.expire(time.Minute, never)
			}
		}
		retention := int(groupRetention / time.Minute)
		expireAfter(2 * retention)
		wall.Jump(step)

		r.want(r.commit(outsider, offset(0, 1)), nil)
		expireAfter(3 * retention)
		r.wantOffsets(1)
		r.expire(0, func(Key) bool { return true })
		r.wantOffsets(0)
		expireAfter(1)
		wantEqual(r, len(r.leader.state.groups), 0)
	}
}

func TestClockStepsExpireNoEmptyGroupEarly(t *testing.T) {
	for _, steps := range [][2]time.Duration{{0, 0}, {-OffsetRetention, 0}, {0, OffsetRetention}} {
		r := newRig(t)
		wall := clock.NewManual(1 << 50)
		r.leader.cfg.Clock = heldClock{wall}
		for range 3 {
			wall.Advance(groupRetention)
			r.expire(groupRetention, never)
		}

		wall.Jump(steps[0])
		r.want(r.commit(outsider, offset(0, 1)), nil)
		r.expire(0, func(Key) bool { return true })
		wall.Jump(steps[1])
		wall.Advance(groupRetention - time.Second)
		r.expire(groupRetention-time.Second, never)
		wantEqual(r, len(r.leader.state.groups), 1)
	}
}
