package sim

import (
	"path"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// The faults of this file flip a bit of a file, or make a sector of it unreadable. Each strikes only if other replicas have what is lost.

// corruptSealed damages a sealed segment or its index while the node runs.
func (n *node) corruptSealed() bool {
	g, segments := n.withSealed()
	if g == nil {
		return false
	}
	s := segments[n.w.rng.IntN(len(segments)-1)]
	name := s.File
	if n.w.chance(5) {
		name = name[:len(name)-len(path.Ext(name))] + ".index"
	}
	return n.c.everywhere(g.ID(), s.LastIndex) && n.corruptFile(g, name)
}

// corruptActive damages the newest segment of a group. Often the node then has to tell that from the torn end of a crash.
func (n *node) corruptActive() bool {
	g := n.anyGroup()
	segments := g.Log().Segments()
	s := segments[len(segments)-1]
	if !n.mayLose() || !n.c.everywhere(g.ID(), s.LastIndex) || !n.corruptFile(g, s.File) {
		return false
	}
	n.lost = true
	switch n.w.rng.IntN(3) {
	case 0:
		n.died("at the same moment")
	case 1:
		n.cutPower()
	}
	n.w.after(n.w.between(0, 2*time.Second), n.restart)
	return true
}

// corruptCheckpoint damages one of the checkpoints of a group, which only a start reads.
func (n *node) corruptCheckpoint() bool {
	g := n.anyGroup()
	dir := path.Dir(path.Dir(g.Log().Segments()[0].File))
	files := slices.DeleteFunc(segment.List(n.disk.mem, dir).Entries, func(e vfs.DirEntry) bool { return path.Ext(e.Name) != ".ckpt" })
	if len(files) == 0 || !n.mayLose() || !n.corruptFile(g, path.Join(dir, files[n.w.rng.IntN(len(files))].Name)) {
		return false
	}
	n.lost = true
	n.died("at the same moment")
	n.w.after(n.w.between(0, 2*time.Second), n.restart)
	return true
}

// corruptVotes damages the log of votes. The node either refuses to start, and gets an empty directory, or knows what it may have
// forgotten.
func (n *node) corruptVotes() bool {
	// The others recognize an empty directory only if they have seen the one before.
	if !n.mayLose() || !n.whole() || !n.disk.corrupt(path.Join(dataDir, "votes.log")) {
		return false
	}
	n.lost, n.badVotes, n.forgot = true, true, true
	n.died("at the same moment")
	n.w.after(n.w.between(0, 2*time.Second), n.restart)
	return true
}

func (n *node) anyGroup() *replica.Group {
	groups := n.groups()
	return groups[n.w.rng.IntN(len(groups))]
}

func (n *node) corruptFile(g *replica.Group, name string) bool {
	if !n.disk.corrupt(name) {
		return false
	}
	l := n.c.ledger(g.ID())
	l.hurtOn = append(l.hurtOn, n)
	return true
}
