package replica

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// The destination of a move may be empty, so the short log would win the recovery election.
func TestShortStateOnlyLogNeedsAConfirmedCopy(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		fs := vfs.NewMem(1)
		h := openHost(t, testConfig(fs))
		gc := groupConfig(5, &listMachine{t: t})
		gc.StateOnly = true
		g := startGroup(t, h, gc)
		submitBytes(t, g, 2000)
		last := g.Log().Segments()[0]
		checkpoint := filepath.Join(gc.Dir, segment.CheckpointName(g.Log().LastIndex()))
		closeHost(t, h)
		data, err := vfs.ReadFile(fs, last.File, 1<<30)
		if err == nil {
			err = errors.Join(vfs.ReplaceFile(fs, last.File, data[:last.FileBytes-20]), vfs.ReplaceFile(fs, checkpoint, []byte("corrupt")))
		}
		if err != nil {
			t.Fatal(err)
		}

		gc.Machine = &listMachine{t: t}
		gc.Assignment = membership.Assignment{Epoch: 1, Replicas: []uint64{1, 2}, Voters: []uint64{1, 2}}
		_, err = openHost(t, testConfig(fs)).StartGroup(t.Context(), gc)
		if !errors.Is(err, snapshot.ErrBadCheckpoint) || !errors.Is(err, errCopyUnconfirmed) {
			t.Errorf("the start: %v", err)
		}
	})
}
