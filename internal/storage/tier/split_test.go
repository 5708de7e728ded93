package tier

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/objstore"
)

type countingStore struct {
	objstore.Store

	bytes atomic.Int64
}

func (s *countingStore) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	s.bytes.Add(length)
	return s.Store.Open(ctx, name, offset, length)
}

func TestReadersInTurnDownloadLittleTwice(t *testing.T) {
	for name, c := range map[string]struct {
		partitions, messages int
		memory               int64
		pause                time.Duration
		most                 float64
	}{
		"nearly all blocks fit": {8, 32, 8 << 20, 0, 1.5},
		"few blocks fit":        {12, 32, 3 << 20, 0, 2},
		"slow worker":           {1, 200, 8 << 20, time.Second, 1.1},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				r, o := newCacheRig(t, c.memory, 32), objectOf(t, 0, c.messages, 64<<10)
				counted := &countingStore{Store: r.store}
				r.cfg.Store = counted
				var logs []Log
				for id := range c.partitions {
					logs = append(logs, r.log(id, o))
				}
				for offset := range o.Next {
					for _, l := range logs {
						if _, err := r.read(l, offset, 1); err != nil || r.account.Used() > c.memory {
							t.Fatalf("offset %d: %v; %d bytes in use", offset, err, r.account.Used())
						}
						time.Sleep(c.pause)
					}
				}
				if ratio := float64(counted.bytes.Load()) / float64(c.partitions*int(o.Size)); ratio > c.most {
					t.Errorf("downloaded %.2f times what was read", ratio)
				}
			})
		})
	}
}

func TestPiecesAreVerified(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, o := newCacheRig(t, 2<<20, 32), blocksOf(t, 0, 1)
		l := r.log(1, o)
		r.readAll(l, 1)
		r.readAll(r.log(2, o), 1) // evicts the first block
		r.store.Corrupt(r.store.Names("data/")[0], blockSize-1000)
		for offset := range o.Next {
			if _, err := r.read(l, offset, 1); errors.Is(err, ErrCorrupt) != (offset == o.Next-1) {
				t.Errorf("offset %d: %v", offset, err)
			}
		}
	})
}

func TestSuffixIsLimitedByTheCache(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r, began := newCacheRig(t, 8<<20, 32), time.Now()
		l := r.log(1, blocksOf(t, 0, 3), blocksOf(t, 3*perBlock, 2), objectOf(t, 5*perBlock, 1, 1))
		for {
			first, err := l.LoadSuffix(1, 4*perBlock)
			if pending, ok := errors.AsType[*Pending](err); ok {
				<-pending.Done()
				continue
			}
			if err != nil || first != 2*perBlock || r.gets() != 4 || time.Since(began) > 3*storeLatency {
				t.Errorf("from offset %d after %d requests and %v: %v", first, r.gets(), time.Since(began), err)
			}
			return
		}
	})
}
