package services

import (
	"context"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// midwayStore calls a function after a backup has read the consumer offsets, and before it copies the messages.
type midwayStore struct {
	backup.Store
	midway func()
}

func (s midwayStore) Put(ctx context.Context, name string, b []byte) error {
	if strings.Contains(name, "/catalog/") {
		s.midway()
	}
	return s.Store.Put(ctx, name, b)
}

func TestBackupRecordsConcurrentTransactions(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		l := startLedger(f)
		w := l.writer("w")
		w.write("earlier").commit()
		l.awaitOffsets(0, 2, 2)
		for _, step := range []struct {
			name   string
			midway func()
			want   bool
		}{
			{"idle", func() {}, false},
			{"committed", func() { w.write("a").commit(); l.awaitOffsets(0, 4, 4) }, true},
			{"idle again", func() {}, false},
			{"left open", func() { w.write("b") }, true},
		} {
			v := fleet.LedgerVault()
			v.Store = midwayStore{v.Store, step.midway}
			l.backUp(v)
			m, err := v.Find(t.Context(), "")
			l.must(err)
			if m.ConcurrentTransactions != step.want {
				t.Errorf("%s: ConcurrentTransactions = %t", step.name, m.ConcurrentTransactions)
			}
		}
	})
}
