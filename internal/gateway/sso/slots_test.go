package sso

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestSlotsAreBounded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newSlots[int](1)
		expectRefusal := func(key int, after time.Duration) {
			began := time.Now()
			_, ok := s.acquire(t.Context(), key)
			if ok || time.Since(began) != after {
				t.Errorf("key %d: got %t after %s, want a refusal after %s", key, ok, time.Since(began), after)
			}
		}
		var releases []func()
		for key := range 16 {
			release, ok := s.acquire(t.Context(), key)
			if !ok {
				t.Fatalf("key %d got no slot", key)
			}
			releases = append(releases, release)
		}
		expectRefusal(16, 0)
		var waiting sync.WaitGroup
		for range 64 {
			waiting.Go(func() { expectRefusal(0, 10*time.Second) })
		}
		synctest.Wait()
		expectRefusal(0, 0)
		waiting.Wait()
		for _, release := range releases {
			release()
		}
		if len(s.shares) != 0 || len(s.all) != 0 {
			t.Errorf("%d keys and %d slots are left", len(s.shares), len(s.all))
		}
	})
}

func TestSlotsMakeAKeyWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newSlots[string](1)
		began := time.Now()
		var running sync.WaitGroup
		for range 3 {
			running.Go(func() {
				release, ok := s.acquire(t.Context(), "ann")
				if !ok {
					t.Error("a call was refused")
					return
				}
				defer release()
				time.Sleep(time.Second) // virtual
			})
		}
		running.Wait()
		if time.Since(began) != 3*time.Second {
			t.Errorf("three calls of one second took %s", time.Since(began))
		}
	})
}
