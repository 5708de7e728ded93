package nodedir

import (
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// TestNewSuspicionWhileClearing brings up a new reason before and during the write of the end of an older one.
func TestNewSuspicionWhileClearing(t *testing.T) {
	t.Run("before", func(t *testing.T) {
		fs := vfs.NewMem(1)
		d := open(t, testConfig(fs))
		d.Suspects.Add(5, TailLost)
		if _, err := d.Renew(d.Identity().Directory); err != nil {
			t.Fatal(err)
		}
		if errs := d.Suspects.Clear([]Recovered{{Group: 5, Known: TailLost}}); errs[0] == nil {
			t.Error("a group is sound that has lost everything")
		}
		all := TailLost | VotesLost | LogLost
		if got, stored := d.Suspects.Of(5), open(t, testConfig(fs.KillClone())).Suspects.Of(5); got != all || stored != all {
			t.Errorf("suspicion %d, the file says %d", got, stored)
		}
		if errs := d.Suspects.Clear([]Recovered{{Group: 5, Known: all}}); errs[0] != nil {
			t.Error(errs[0])
		}
		if got, stored := d.Suspects.Of(5), open(t, testConfig(fs.KillClone())).Suspects.Of(5); got != 0 || stored != 0 {
			t.Errorf("suspicion %d, the file says %d", got, stored)
		}
	})
	t.Run("during a write that fails", func(t *testing.T) {
		var d *Dir
		broken := errors.New("broken disk")
		d = open(t, testConfig(vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.Contains(op.Name, suspectsName) {
				d.Suspects.Add(5, VotesLost)
				return broken
			}
			return nil
		})))
		d.Suspects.Add(5, TailLost)
		d.Suspects.Add(6, TailLost) // else there is nothing to write
		if errs := d.Suspects.Clear([]Recovered{{Group: 5, Known: TailLost}}); !errors.Is(errs[0], broken) {
			t.Errorf("outcome %v", errs[0])
		}
		if got := d.Suspects.Of(5); got != TailLost|VotesLost {
			t.Errorf("suspicion %d", got)
		}
	})
}

// TestBound: what was created after the node came to know the metadata again cannot have been lost.
func TestBound(t *testing.T) {
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	if _, err := d.Renew(d.Identity().Directory); err != nil {
		t.Fatal(err)
	}
	d.Suspects.SetBound(9)
	d.Suspects.SetBound(20) // the first counts
	if err := d.Suspects.Save(); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Suspects{d.Suspects, open(t, testConfig(fs.KillClone())).Suspects} {
		if s.Of(9<<20|3) == 0 || s.Of(10<<20) != 0 || s.Of(1<<63) == 0 {
			t.Errorf("suspicions %d, %d and %d", s.Of(9<<20|3), s.Of(10<<20), s.Of(1<<63))
		}
	}
}
