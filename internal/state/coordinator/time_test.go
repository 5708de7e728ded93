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
