package replica

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// startPersisted starts groups whose next writes go to the journal.
func startPersisted(t *testing.T, h *Host, count uint32) (groups []*Group) {
	for i := range count {
		cfg := groupConfig(PartitionGroup(1, i), &listMachine{t: t})
		cfg.Persisted = true
		g := startGroup(t, h, cfg)
		err := submit(t, g, 1).wait(t)
		if err != nil {
			t.Fatal(err)
		}
		groups = append(groups, g)
	}
	return groups
}

func journalConfig(fault func(vfs.Op) error) Config {
	cfg := testConfig(vfs.NewFaulty(vfs.NewMem(1), fault))
	cfg.Dir, cfg.Shards, cfg.JournalBytes = "/data", 4, 4<<20
	return cfg
}

func TestWriteWaitsForAtMostTwoFlushes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const flush = 10 * time.Millisecond
		var slow atomic.Bool
		h := openHost(t, journalConfig(func(op vfs.Op) error {
			if slow.Load() && op.Kind == vfs.OpSync {
				time.Sleep(flush)
			}
			return nil
		}))
		groups := startPersisted(t, h, 16)
		slow.Store(true)
		var producers sync.WaitGroup
		for i, g := range groups {
			rng := rand.New(rand.NewPCG(uint64(i), 1))
			producers.Go(func() {
				for value := range uint64(20) {
					time.Sleep(time.Duration(rng.Int64N(int64(3 * flush))))
					began := time.Now()
					err := submit(t, g, value+2).wait(t)
					if took := time.Since(began); err != nil || took < flush || took > 2*flush {
						t.Errorf("a write took %v with flushes of %v: %v", took, flush, err)
						return
					}
				}
			})
		}
		producers.Wait()
		slow.Store(false)
	})
}

func TestNextRoundIsWrittenDuringAFlush(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var held, flushing atomic.Bool
		var appends atomic.Int64
		release := make(chan struct{})
		h := openHost(t, journalConfig(func(op vfs.Op) error {
			switch {
			case !held.Load():
			case op.Kind == vfs.OpSync:
				flushing.Store(true)
				<-release
			case op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".log"):
				appends.Add(1)
			}
			return nil
		}))
		endFlush := sync.OnceFunc(func() { close(release) })
		defer endFlush()
		g := startPersisted(t, h, 1)[0]
		held.Store(true)
		flushed := g.last.Load()
		first := submit(t, g, 2)
		waitFor(t, "the flush", flushing.Load)
		second := submit(t, g, 3)
		waitFor(t, "the second append", func() bool { return appends.Load() == 2 })
		if g.applied.Load() > flushed {
			t.Error("an entry was applied before its flush")
		}
		endFlush()
		for _, c := range []*command{first, second} {
			err := c.wait(t)
			if err != nil {
				t.Error(err)
			}
		}
	})
}
