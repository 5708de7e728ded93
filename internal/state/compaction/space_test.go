package compaction

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// noise returns a value that does not compress.
func noise(seed, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return string(b)
}

// takeDueStep does what the store does at each check, and reports whether that was a pass.
func (r *rig) takeDueStep() bool {
	action := must(Decide(r.cfg.Policy, must(r.p.Layout()), r.clock.Now(), r.p.OffsetAtTime))
	if action != None {
		r.seal()
	}
	return action == Compact && r.pass().Boundary > 0
}

func TestMinimumLagKeepsNoSupersededImages(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		configure func(*metadata.Compaction)
		value     string
	}{
		"dirty ratio":       {func(p *metadata.Compaction) { p.MinDirtyRatio = 0 }, "v"},
		"long segment time": {func(p *metadata.Compaction) { p.MinDirtyRatio, p.SegmentAge = 0, math.MaxUint64 }, "v"},
		"maximum lag":       {func(p *metadata.Compaction) { p.MaxLag = p.MinLag }, "v"},
		"tombstones":        {func(p *metadata.Compaction) { p.MinDirtyRatio, p.DeleteRetention = 0, second }, null},
	} {
		r := newRig(t, nil)
		for i := range 10 {
			r.send(fmt.Sprint(i), noise(i, 2000))
		}
		r.pass()
		r.cfg.Policy.MinLag, r.cfg.Policy.SegmentAge = 8*second, second
		tt.configure(&r.cfg.Policy)
		r.send("first", "v")
		r.seal()
		passes := 0
		for i := range 40 {
			r.send(fmt.Sprint("k", i), tt.value)
			r.clock.Advance(time.Second)
			if r.takeDueStep() {
				passes++
			}
			if l := must(r.p.Layout()); l.ControlBytes >= 2*l.Image.Bytes {
				t.Fatalf("%s: after %d passes, the log has %d bytes for an image of %d", name, passes, l.ControlBytes, l.Image.Bytes)
			}
		}
		if passes < 3 {
			t.Errorf("%s: %d passes in five times the lag", name, passes)
		}
	}
}

func TestMinimumLagPostponesNoPassThatFreesSpace(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.cfg.Policy.MinLag = 10 * second
	for range 3 {
		r.fill(10, 1)
		r.seal()
		r.clock.Advance(3 * time.Second)
	}
	for range 3 {
		r.clock.Advance(3 * time.Second)
		r.wantAction(Compact)
		r.pass()
	}
}
