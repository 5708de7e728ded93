package gateway

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// TestBufferUses: a buffer is used again after the last of its users has released it, whoever that is.
func TestBufferUses(t *testing.T) {
	for range 200 {
		b := GetBuffer(1000)
		for i := range b.B {
			b.B[i] = 7
		}
		const users = 4
		for range users - 1 {
			b.Retain()
		}
		var wg sync.WaitGroup
		var left atomic.Int32
		left.Store(users)
		for range users {
			wg.Go(func() {
				for _, v := range b.B {
					if v != 7 {
						t.Error("changed under a user")
						break
					}
				}
				left.Add(-1)
				b.Release()
			})
		}
		wg.Wait()
		if n := b.more.Load(); n != 0 {
			t.Fatalf("%d users are left", n)
		}
	}
	var none *Buffer
	none.Release()
}

func TestBufferClasses(t *testing.T) {
	testrace.SkipSequential(t)
	prev := -1
	for n := 1; n <= 70<<20; n += 1 + n/7 {
		c := classOf(n)
		if n > 1<<26+1<<24 {
			if c != -1 {
				t.Fatalf("%d bytes in class %d", n, c)
			}
			continue
		}
		if c < prev || classSize(c) < n || n > 512 && classSize(c) > n+n/4+1 {
			t.Fatalf("%d bytes in class %d of %d bytes", n, c, classSize(c))
		}
		if n > 512 && classOf(classSize(c)) != c {
			t.Fatalf("class %d does not hold its own size", c)
		}
		prev = c
		b := GetBuffer(n)
		if len(b.B) != n {
			t.Fatal(len(b.B))
		}
		b.Release()
	}
	(*Buffer)(nil).Release()
}
