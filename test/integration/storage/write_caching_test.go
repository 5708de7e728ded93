package storage

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// cacheWrites gives the topic "s.t" write.caching, through node 1.
func cacheWrites(f *fleet.Fleet) {
	f.T.Helper()
	f.With(1, func(ctx context.Context, c *client.Client) error { return c.SetWriteCaching(ctx, "s", "t", true) })
}

// switches are the two paths of a change: that of Kafka's configs, and that of Iggy's options.
var switches = map[string]func(ctx context.Context, c *client.Client, on bool) error{
	"config": func(ctx context.Context, c *client.Client, on bool) error {
		return c.SetWriteCaching(ctx, "s", "t", on)
	},
	"option": func(ctx context.Context, c *client.Client, on bool) error {
		return c.UpdateTopic(ctx, "s", "t", "t", wire.Options{}.Set(wire.OptWriteCaching, wire.StringValue(strconv.FormatBool(on))))
	},
}

func eachSwitch(t *testing.T, run func(*testing.T, *fleet.Fleet, func(on bool) error)) {
	for name, change := range switches {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				run(t, f, func(on bool) error { return change(t.Context(), f.Connect(1), on) })
			})
		})
	}
}

// The power fails as soon as the change is confirmed, and only two nodes return.
func TestConfirmedSwitchCoversEarlierRecords(t *testing.T) {
	eachSwitch(t, func(t *testing.T, f *fleet.Fleet, setCaching func(bool) error) {
		c := startFounders(f)
		for _, on := range []bool{true, false} {
			err := setCaching(on)
			if err != nil {
				t.Fatal(err)
			}
			if on {
				f.Send(1, "cached")
			}
		}
		for i := 1; i <= 3; i++ {
			f.Kill(i)
			f.Disks[i] = f.Disks[i].RemountClone(uint64(i))
		}
		c.start(2, 3)
		f.Send(2, "b")
		f.Expect(2, "a", "cached", "b")
	})
}

func TestCachingTopicFlushesNoRecord(t *testing.T) {
	eachSwitch(t, func(t *testing.T, f *fleet.Fleet, setCaching func(bool) error) {
		var flushes atomic.Int32
		f.Fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && (strings.HasSuffix(op.Name, "/journal") || strings.Contains(op.Name, "/streams/")) {
				flushes.Add(1)
			}
			return nil
		}
		f.Start(1)
		f.CreateTopic(1)
		for _, on := range []bool{false, true, false} {
			err := setCaching(on)
			if err != nil {
				t.Fatal(err)
			}
			flushes.Store(0)
			f.Send(1, "a")
			if got := flushes.Load(); on == (got > 0) {
				t.Errorf("write.caching=%t: %d flushes", on, got)
			}
		}
	})
}

// A repetition changes nothing in the catalog, and must wait all the same.
func TestSwitchFailsUntilItIsInEffect(t *testing.T) {
	eachSwitch(t, func(t *testing.T, f *fleet.Fleet, setCaching func(bool) error) {
		var broken atomic.Bool
		f.Fault = func(op vfs.Op) error {
			if broken.Load() && op.Kind == vfs.OpCreate && strings.Contains(op.Name, "suspects") {
				return syscall.EIO
			}
			return nil
		}
		f.Start(1)
		f.CreateTopic(1)
		err := setCaching(true)
		if err != nil {
			t.Fatal(err)
		}
		broken.Store(true)
		for range 2 {
			err = setCaching(false)
			if err == nil {
				t.Fatal("the change has succeeded, although no replica could record it")
			}
			t.Log(err)
		}
		f.Send(1, "a")
		broken.Store(false)
		err = setCaching(false)
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestSwitchNeedsOnlyAMajority(t *testing.T) {
	eachSwitch(t, func(t *testing.T, f *fleet.Fleet, setCaching func(bool) error) {
		c := startFounders(f)
		err := setCaching(true)
		if err != nil {
			t.Fatal(err)
		}
		f.Send(1, "cached")
		f.Kill(3)
		err = setCaching(false)
		if err != nil {
			t.Fatal(err)
		}
		c.start(3) // it switches now
		f.Settle()
		f.Send(1, "b")
		err = setCaching(false)
		if err != nil {
			t.Fatal(err)
		}
		for i := 1; i <= 3; i++ {
			f.Kill(i)
			f.Disks[i] = f.Disks[i].RemountClone(uint64(i))
		}
		c.start(2, 3)
		f.Expect(3, "a", "cached", "b")
	})
}
