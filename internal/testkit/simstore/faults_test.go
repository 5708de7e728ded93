package simstore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/objstore"
)

func TestReadTakesTheSimulatedTime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s, start := New(), time.Now()
		s.Restore("a", make([]byte, 2000))
		s.SetFaults(Faults{Hang: true})
		time.AfterFunc(time.Second, func() { s.SetFaults(Faults{Latency: 50 * time.Millisecond, Bandwidth: 1000}) })
		if err := objstore.Read(t.Context(), s, "a", 0, make([]byte, 2000)); err != nil || time.Since(start) != 3050*time.Millisecond {
			t.Errorf("took %v: %v", time.Since(start), err)
		}
	})
}

func TestFailedWritesTakeEffect(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := New()
		for name, faults := range map[string]Faults{"now": {LostReplies: 1}, "late": {LateWrites: 1, LateBy: time.Minute}, "never": {Errors: 1}} {
			if s.SetFaults(faults); !errors.Is(objstore.Write(t.Context(), s, name, nil), ErrInjected) {
				t.Errorf("%s: the write did not fail", name)
			}
		}
		before := s.Names("")
		time.Sleep(time.Minute)
		if after := s.Names(""); !slices.Equal(before, []string{"now"}) || !slices.Equal(after, []string{"late", "now"}) {
			t.Errorf("at once %v, after a minute %v", before, after)
		}
	})
}
