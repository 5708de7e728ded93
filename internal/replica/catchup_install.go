package replica

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3"

	"github.com/whippetmq/whippet/internal/nodedir"
	"github.com/whippetmq/whippet/internal/segment"
	"github.com/whippetmq/whippet/internal/vfs"
)

// A complete copy takes the place of a group's files in one step: its directory is renamed to incoming-complete/. Before that
// the group has the old files, from then on what the manifest in that directory names. The rest is done again from the
// beginning when it is interrupted: whatever the manifest does not name is removed, the files that were copied are moved up,
// and the directory gets another name. All other incoming-*/ are leftovers.
const (
	completeName = incomingPrefix + "complete"
	manifestName = "manifest"
	manifestMax  = manifestHeader + manifestPiece*maxPieces + 8
	damagedName  = "damaged"
	repairName   = "repair" // takes the bytes for a damaged place
)

func readManifest(fs vfs.FS, path string) (*manifest, error) {
	b, err := vfs.ReadFile(fs, path, manifestMax)
	if err != nil {
		return nil, err
	}
	if err := nodedir.CheckMagic(path, b, manifestMagic); err != nil {
		return nil, err
	}
	man, err := decodeManifest(b)
	if err != nil {
		return nil, &nodedir.CorruptError{Path: path, Reason: err.Error()}
	}
	return man, nil
}

// finishInstall makes a group's directory what its complete copy says; without one it does nothing.
func finishInstall(fs vfs.FS, dir string) error {
	from := filepath.Join(dir, completeName)
	man, err := readManifest(fs, filepath.Join(from, manifestName))
	if vfs.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	names := []string{segment.CheckpointName(man.index)}
	stays := map[string]bool{names[0]: true, completeName: true, damagedName: true}
	for i := range man.pieces {
		p := &man.pieces[i]
		// A piece that is not in the copy is in its place: it was reused, or moved by a run that was interrupted.
		_, err := fs.Stat(filepath.Join(from, p.Name()))
		if err != nil && !vfs.IsNotExist(err) {
			return err
		}
		names = append(names, p.Name())
		stays[p.Name()] = true
		stays[p.IndexName()] = err != nil // that of a segment which is replaced would vouch for what is not there
	}
	// Durably before the first file is moved: a second run could not tell any more whose index it has to remove.
	if err := removeOthers(fs, dir, stays); err != nil {
		return err
	}
	changed := []string{dir}
	for _, name := range names {
		to := filepath.Join(dir, name)
		if d := filepath.Dir(to); d != changed[len(changed)-1] {
			if err := fs.MkdirAll(d); err != nil {
				return err
			}
			changed = append(changed, d)
		}
		if err := fs.Rename(filepath.Join(from, name), to); err != nil && !vfs.IsNotExist(err) {
			return err // one that is not there is in its place
		}
	}
	// Before the directory loses its name, after which nobody would move them again.
	for _, d := range changed {
		if err := fs.SyncDir(d); err != nil {
			return err
		}
	}
	// Else the next start takes what the leader had trimmed for files that were lost here.
	if err := segment.MarkStart(fs, dir, man.pieces[0].Generation, man.pieces[0].BaseOffset); err != nil {
		return err
	}
	// This is one step too: what a crash brought back of a copy that was half removed would replace what is written from now on.
	if err := fs.Rename(from, filepath.Join(dir, incomingPrefix+"done")); err != nil {
		return err
	}
	return fs.SyncDir(dir)
}

// removeOthers removes what does not stay, durably.
func removeOthers(fs vfs.FS, dir string, stays map[string]bool) error {
	tops, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, top := range tops {
		path := filepath.Join(dir, top.Name)
		if stays[top.Name] {
			continue
		}
		if !top.Dir {
			if err := fs.Remove(path); err != nil {
				return err
			}
			continue
		}
		files, err := fs.List(path)
		if err != nil {
			return err
		}
		for _, f := range files {
			if !stays[filepath.Join(top.Name, f.Name)] {
				if err := fs.RemoveAll(filepath.Join(path, f.Name)); err != nil {
					return err
				}
			}
		}
		if err := fs.SyncDir(path); err != nil {
			return err
		}
		_ = fs.Remove(path) // only when nothing is left in it
	}
	return fs.SyncDir(dir)
}

// clearDir brings the group's directory into order before it is opened: a complete copy is put in place, and what is left of
// others goes. The listing may still name that.
func (g *Group) clearDir() (segment.Dir, error) {
	fs, dir := g.host.cfg.FS, g.cfg.Dir
	listed := g.list()
	// First, since its name begins like those of the leftovers.
	if slices.Contains(listed.Entries, vfs.DirEntry{Name: completeName, Dir: true}) {
		if err := finishInstall(fs, dir); err != nil {
			return listed, fmt.Errorf("put a copy in place: %w", err)
		}
		listed = g.list()
	}
	if err := listed.Err; err != nil {
		return listed, fmt.Errorf("look for copies that were not finished: %w", err)
	}
	for _, n := range listed.Entries {
		path := filepath.Join(dir, n.Name)
		switch {
		case n.Name == "install" || n.Name == "installed":
			// An earlier release was interrupted while it replaced the files: they are neither the old nor the new ones.
			return listed, fmt.Errorf("%w: %s holds a copy that was not put in place", errBadCheckpoint, path)
		case strings.HasPrefix(n.Name, incomingPrefix) || n.Name == repairName:
			if err := fs.RemoveAll(path); err != nil {
				return listed, fmt.Errorf("remove a copy that was not finished: %w", err)
			}
		}
	}
	return listed, nil
}

// setAside makes room for a new copy when the group's files are damaged and nobody can mend them: they are moved to
// damaged/, and the group starts empty and suspect. What is whole of them is used by the copy. A group without other voters,
// and any failure that is not damage, stays as it is: that is the error.
func (g *Group) setAside(cause error) (l loaded, err error) {
	var damage *segment.DamageError
	if !errors.As(cause, &damage) && !errors.Is(cause, errBadCheckpoint) || g.alone(g.cfg.Voters) {
		return l, cause
	}
	h := g.host
	g.logger().Error("a replica's files are damaged, it is filled again from the others", "error", cause,
		"kept", filepath.Join(g.cfg.Dir, damagedName))
	// Suspect before the first file is gone.
	if err := g.hasLost(nodedir.TailLost | nodedir.LogLost); err != nil {
		return l, errors.Join(cause, err)
	}
	fs, to := h.cfg.FS, filepath.Join(g.cfg.Dir, damagedName)
	names, err := fs.List(g.cfg.Dir)
	if err == nil {
		err = fs.RemoveAll(to)
	}
	if err == nil {
		err = fs.MkdirAll(to)
	}
	// A crash in between leaves some of the files, to a replica that is suspect by then.
	for _, n := range names {
		if err == nil && n.Name != damagedName {
			err = fs.Rename(filepath.Join(g.cfg.Dir, n.Name), filepath.Join(to, n.Name))
		}
	}
	for _, d := range [...]string{to, g.cfg.Dir} {
		if err == nil {
			err = fs.SyncDir(d)
		}
	}
	if err != nil {
		return l, errors.Join(cause, err)
	}
	// The votes are the node's, not in this directory, and stay.
	return g.load(g.list(), segment.Options{})
}

// tryInstall takes the group out of its shard when a copy is complete and nothing of the group is under way, and has the
// files replaced on another goroutine. Writes that wait for room are given up: the copy is newer, or they come again.
func (g *Group) tryInstall() {
	c := g.copy
	// Opening the files may raise a suspicion, which the end of the old one, on its way to the disk, would end too (see hasLost).
	if c == nil || !c.complete || g.stopping != nil || g.shard.closing != nil || g.state != raft.StateFollower || !g.quiescent() ||
		g.contact.clearing || g.jobs.len() > 0 && !g.stalled {
		return
	}
	switch {
	// Another offer has come meanwhile. Its copy takes over what this one has fetched.
	case c.next != nil:
		m := c.next
		g.copy = nil
		g.snapArrived(m)
		g.shard.touch(g)
		return
	case g.has(c.man):
		// Another leader had what was missing.
		g.copy, g.fits = nil, c.m
		g.shard.touch(g)
		return
	// A log with a term above the stored one is taken for the sign of lost votes, see adopt.
	case g.host.dir.Votes.Get(g.cfg.ID).Term < c.man.term:
		g.voteFirst()
		return // its term is being stored
	}
	g.giveUpWrites()
	g.withdraw()
	g.drop(ErrOutcomeUnknown)
	// From here until installed has run the group is gone(), and the shard leaves its log alone.
	g.refill = c
	g.copy = nil
	g.rn = nil
	g.leader.Store(0)
	g.tell()
	g.host.background(func() {
		l, err := g.install(c)
		g.shard.inbox.post(item{g: g, ctl: &installed{g, c, l, err}})
	})
}

// voteFirst has the newest term and vote stored before the writes that wait for room, and not behind them. An older one must not follow.
func (g *Group) voteFirst() {
	for i := range g.jobs.len() {
		j := *g.jobs.at(i)
		j.vote, j.needVote = g.vote, i == 0
	}
}

// giveUpWrites forgets writes that wait for room. Nobody has heard of them.
func (g *Group) giveUpWrites() {
	for g.jobs.len() > 0 {
		j := g.jobs.pop()
		if j.write != nil {
			j.write.Release()
		}
		g.shard.freeJob(j)
	}
	g.stalled = false
	g.full.Store(false)
	g.writerFailed.Store(false)
}

// install replaces the files and opens them. Whatever fails, the next start finds them whole, the old or the new ones.
func (g *Group) install(c *copyJob) (loaded, error) {
	fs, dir := g.host.cfg.FS, g.cfg.Dir
	if err := g.log.Close(); err != nil {
		g.logger().Warn("closing the log that is replaced failed", "error", err)
	}
	// The commit point. The rest is done by open, as at a start.
	err := fs.Rename(c.dir(), filepath.Join(dir, completeName))
	if err == nil {
		err = fs.SyncDir(dir)
	}
	if err != nil {
		return loaded{}, fmt.Errorf("install a copy: %w", err)
	}
	return g.open()
}

// installed brings the group back to its shard.
type installed struct {
	g   *Group
	c   *copyJob
	l   loaded
	err error
}

func (i *installed) run(s *shard) {
	i.g.refill = nil
	s.touch(i.g)
	i.g.guard(func(g *Group) { g.goOnFromCopy(i) })
}

func (g *Group) goOnFromCopy(i *installed) {
	if i.err != nil {
		g.fence(i.err)
		return
	}
	g.goOn(i.l)
	if g.gone() {
		return
	}
	g.logger().Info("a replica was filled by copying", "index", i.c.man.index)
	if i.c.m.GetTerm() >= g.term.Load() {
		_ = g.rn.Step(i.c.m) // it has everything, which the answer says
	}
}
