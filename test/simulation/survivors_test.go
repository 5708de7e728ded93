package simulation

import (
	"math"
	"os"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

func TestOnlyAShrinkTakesTheVoteOfARemovedReplica(t *testing.T) {
	replicas := []string{"n1", "n2", "n3"}
	for name, c := range map[string]struct {
		placed wire.PartitionPlacement
		counts bool
	}{
		"no move":           {wire.PartitionPlacement{Replicas: replicas}, true},
		"its source":        {wire.PartitionPlacement{Replicas: replicas, Adding: []string{"n3"}, Removing: []string{"n1"}}, true},
		"another's removal": {wire.PartitionPlacement{Replicas: replicas, Removing: []string{"n2"}}, true},
		"its removal":       {wire.PartitionPlacement{Replicas: replicas, Removing: []string{"n1"}}, false},
	} {
		if got := countsAsVoter(c.placed, true, "n1"); got != c.counts {
			t.Errorf("%s: %t", name, got)
		}
		if !countsAsVoter(c.placed, false, "n1") {
			t.Errorf("%s: it does not count before any demotion", name)
		}
	}
}

func TestStableOffsetEndsAtTheFirstTransactionWithoutAMarker(t *testing.T) {
	early := storedTransaction{1, 1}
	late := storedTransaction{2, 2}
	log := []storedMessage{
		{offset: 0}, {offset: 1, transaction: early}, {offset: 2, transaction: late}, {offset: 3, transaction: early, marker: true},
		{offset: 4, transaction: late, marker: true},
	}
	for name, c := range map[string]struct{ from, to, leftTo, want uint64 }{
		"all left":                {0, 5, 5, math.MaxUint64},
		"last marker destroyed":   {0, 5, 4, 2},
		"both markers destroyed":  {0, 5, 3, 1},
		"still open":              {0, 4, 4, 2},
		"its start is not stored": {3, 5, 4, 0},
	} {
		before := map[storedMessage]bool{}
		left := map[uint64]bool{}
		for _, m := range log[c.from:c.to] {
			before[m] = true
			left[m.offset] = m.offset < c.leftTo
		}
		got := stableOffset(before, left)
		if got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyFlushedBytesAreReliableWhileFlushesFail(t *testing.T) {
	const name = dataDir + "/streams/0.log"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n := &node{disk: vfs.NewMem(1)}
	must(n.disk.MkdirAll(dataDir + "/streams"))
	must(vfs.ReplaceFile(n.disk, name, []byte("old")))
	file, err := n.disk.OpenFile(name, os.O_RDWR)
	must(err)
	_, err = file.WriteAt([]byte("new"), 3)
	must(err)
	for _, c := range []struct {
		faults int32
		want   string
	}{{1, "old\x00\x00\x00"}, {0, "oldnew"}} {
		n.flushFaults.Store(c.faults)
		got, err := vfs.ReadFile(n.reliableDisk(), name, 10)
		must(err)
		if string(got) != c.want {
			t.Errorf("with %d faults: got %q, want %q", c.faults, got, c.want)
		}
	}
}
