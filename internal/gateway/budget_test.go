package gateway

import (
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestBodyBudget(t *testing.T) { virtualtime.Test(t, testBodyBudget) }

func testBodyBudget(t *testing.T) {
	b := BodyBudget{Account: &memory.Account{Size: 1 << 20}}
	gone := make(chan struct{})
	waiting := func(n int) {
		t.Helper()
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.waiters) != n {
			t.Fatalf("%d wait, want %d", len(b.waiters), n)
		}
	}
	var first, large, small, late BodyShare
	if b.Begin(&small, SmallBody) != SmallBody || b.Used() != 0 {
		t.Fatal("small bodies count")
	}
	if n := b.Begin(&first, 400<<10); n != 400<<10 {
		t.Fatal(n)
	}
	if n := b.Begin(&large, 200<<10); n != SmallBody || large.n != 0 {
		t.Fatalf("%d bytes at once beyond half of the budget", n)
	}
	if !b.Grow(&large, 600<<10, gone) || !b.Grow(&first, 500<<10, gone) || b.over != &first {
		t.Fatal("nobody may go over the limit")
	}
	granted := make(chan *BodyShare, 3)
	grow := func(s *BodyShare, n int) {
		if b.Grow(s, n, gone) {
			granted <- s
		}
	}
	go grow(&large, 900<<10)
	waiting(1)
	// A later, smaller one does not overtake, but the one that is over the limit goes on.
	go grow(&small, 100<<10)
	waiting(2)
	if !b.Grow(&first, 900<<10, gone) {
		t.Fatal("the one over the limit has to wait")
	}
	b.Release(&first)
	if one, other := <-granted, <-granted; one == other || b.Used() != 1000<<10 {
		t.Fatalf("not both were granted: %d bytes", b.Used())
	}
	b.over = &first // somebody else goes over the limit
	go func() { grow(&late, 900<<10); granted <- nil }()
	waiting(1)
	close(gone)
	if <-granted != nil {
		t.Fatal("granted to one that is gone")
	}
	b.Release(&large)
	b.Release(&small)
	b.Release(&late)
	if b.Used() != 0 || len(b.waiters) != 0 {
		t.Fatalf("%d bytes left, %d wait", b.Used(), len(b.waiters))
	}
}
