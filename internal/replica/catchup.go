package replica

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/segment"
)

// A replica that needs more of the log than is kept is filled by copying files. This file is the leader's
// part: it offers a checkpoint and the log up to it. The offer is raft's snapshot; it holds no data, only a manifest. As
// long as it stands the segments are pinned, and the checkpoint is in memory for those who copy.

// catchupState is a group's part in copying.
type catchupState struct {
	// As the leader. After a snapshot raft sends a replica nothing until it hears how that ended: each one in filling has to
	// acknowledge it, or be given up (copyFailed).
	offer    *offer
	offering bool                     // the keeper makes one
	filling  map[uint64]time.Duration // by node: when it was last heard of
	stuck    map[uint64]uint64        // by node: what it has, see tickStuck
	stuckAt  time.Duration            // when that was looked at
	rotten   uint64                   // first index of the segment that a replica last could not get

	// As a follower. Raft acknowledges a snapshot that it is given, so it is given none before the files are in place.
	fits   *raftpb.Message // a snapshot that the log has, not yet told to raft
	copy   *copyJob        // under way or complete
	refill *copyJob        // being put in place: the group has no raft node and takes no part
}

// offer is what a leader offers to be copied.
type offer struct {
	man        *manifest
	snap       *raftpb.Snapshot
	body       []byte // of the checkpoint
	unpin      func()
	made, used time.Duration // Clock.Mono
}

// transfers bounds and publishes the offers of a node.
type transfers struct {
	mu     sync.Mutex
	free   int
	offers map[GroupID]*offer // what ServeBulk may hand out
}

func (t *transfers) acquire() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.free <= 0 {
		return false
	}
	t.free--
	return true
}

func (t *transfers) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free++
}

func (t *transfers) left() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.free
}

func (t *transfers) publish(id GroupID, o *offer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if o == nil {
		delete(t.offers, id)
	} else {
		t.offers[id] = o
	}
}

// checkpoint is the body of the checkpoint that a group offers, nil when it does not offer that one.
func (t *transfers) checkpoint(id GroupID, index uint64) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	if o := t.offers[id]; o != nil && o.man.index == index {
		return o.body
	}
	return nil
}

// snapshot is raft's Storage.Snapshot.
func (g *Group) snapshot() (*raftpb.Snapshot, error) {
	if o := g.offer; o != nil {
		// An offer is of use only while the log has what follows it.
		if o.man.index+1 >= g.log.FirstIndex() {
			return o.snap, nil
		}
		g.withdraw()
	}
	g.prepare()
	// The only error on which raft does not panic. It asks again.
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// prepare has an offer made, on another goroutine. Raft asks again with every heartbeat.
func (g *Group) prepare() {
	if g.offering || g.keeping || g.stopping != nil || g.shard.closing != nil {
		return
	}
	// What has been applied since the checkpoint is sent as entries afterwards: little enough, or a new one is made.
	if g.checkpoint == 0 || g.log.Appended()-g.appended >= uint64(g.host.cfg.CheckpointBytes) {
		if g.keep(true); g.keeping {
			return
		}
	}
	if g.checkpoint == 0 || !g.host.transfers.acquire() {
		return
	}
	g.offering = true
	// Pinned before the checkpoint is read, or the segments that it needs could go in between.
	g.toKeeper(keeperTask{g: g, offer: &offer{unpin: g.log.Pin()}})
}

// read loads the newest checkpoint. It runs on the keeper, which also writes them.
func (o *offer) read(g *Group) error {
	index, body, err := g.list().LoadCheckpoint(uint64(g.cfg.ID))
	if err != nil {
		return fmt.Errorf("read the checkpoint to be copied: %w", err)
	}
	o.body = body
	o.man = &manifest{group: g.cfg.ID, index: index, body: int64(len(body)), sum: xxh3.Hash(body)}
	return nil
}

// offered takes the offer back on the shard.
func (g *Group) offered(o *offer, err error) {
	g.offering = false
	if err == nil && (g.gone() || g.state != raft.StateLeader) {
		err = ErrNotLeader
	}
	if err == nil {
		err = g.finishOffer(o)
	}
	if err != nil {
		// The pin and the place go back here or in withdraw: one that is lost keeps segments for ever.
		o.unpin()
		g.host.transfers.release()
		g.logger().Warn("a replica cannot be offered for copying", "error", err)
		return
	}
	o.made = g.host.cfg.Clock.Mono()
	o.used = o.made
	g.offer = o
	g.host.transfers.publish(g.cfg.ID, o)
}

// finishOffer fills in what only the shard may read.
func (g *Group) finishOffer(o *offer) error {
	if err := g.lacksOldest(); err != nil {
		return err // the copy would take it for a trim, and replace files that may be the last ones with those messages
	}
	term, conf, _, err := decodeCheckpoint(o.body)
	if err != nil {
		return err
	}
	o.man.term = term
	if o.man.pieces, err = g.log.Pieces(o.man.index); err != nil {
		return err
	}
	o.snap = &raftpb.Snapshot{
		Data:     o.man.encode(),
		Metadata: &raftpb.SnapshotMetadata{Index: &o.man.index, Term: &term, ConfState: conf},
	}
	return nil
}

// snapSent notes who was sent an offer.
func (g *Group) snapSent(to uint64) {
	if g.filling == nil {
		g.filling = map[uint64]time.Duration{}
	}
	g.filling[to] = g.host.cfg.Clock.Mono()
}

// copyNews is what a replica says of its copy. When it could not get a segment, the next try is made after copySilence, not at once.
func (g *Group) copyNews(from uint64, s side, wrong uint64) {
	// Of a copy that was given up already.
	if _, there := g.filling[from]; !there {
		return
	}
	if s.kind == sideCopying || g.mendOffered(wrong) {
		g.filling[from] = g.host.cfg.Clock.Mono()
	} else {
		g.copyFailed(from)
	}
}

// mendOffered deals with the segment that begins at an index, and reports whether there is one. It is damaged here, unnoticed since
// nobody read it. It is mended with the help of the others; when that has not helped, one of them has to lead and to serve the copy.
func (g *Group) mendOffered(first uint64) bool {
	segs := g.log.Segments()
	at := slices.IndexFunc(segs, func(s segment.Info) bool { return s.FirstIndex == first })
	if at < 0 {
		return false
	}
	g.log.Evict()                   // a copy reads the file also where readers have the cache
	_, _ = g.attempt(segs[at].File) // which logs what comes of it
	if to := g.bestTransferee(); to != 0 && g.rotten == first {
		g.logger().Error("a segment cannot be copied from here, another node is to lead: check this node's disk", "file", segs[at].File)
		g.planTransfer(to, make(chan error, 1)) // else with the next try
	}
	g.rotten = first
	return true
}

// copyFailed lets raft ask the replica again for what it has, and send a snapshot again when that is needed.
func (g *Group) copyFailed(node uint64) {
	delete(g.filling, node)
	if g.rn != nil && g.state == raft.StateLeader {
		g.rn.ReportSnapshot(node, raft.SnapshotFailure)
		g.shard.touch(g)
	}
}

// copySilence is how long a leader waits for a word of a replica that copies.
func (g *Group) copySilence() time.Duration {
	return 5 * time.Duration(g.host.cfg.ElectionTicks) * g.host.cfg.Tick
}

// tickFilling looks after the replicas that copy, and withdraws the offer when nobody needs it any more or at its deadline.
// A copy that is not done then goes on with the next offer: what it has stays good.
func (g *Group) tickFilling() {
	if g.offer == nil && len(g.filling) == 0 {
		return
	}
	if g.state != raft.StateLeader || g.rn == nil {
		g.withdraw()
		g.filling = nil
		return
	}
	now := g.host.cfg.Clock.Mono()
	expired := g.offer != nil && now-g.offer.made >= g.host.cfg.TransferDeadline
	if len(g.filling) > 0 {
		needs := map[uint64]bool{}
		g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			needs[id] = pr.State == tracker.StateSnapshot
		})
		for node, heard := range g.filling {
			if !needs[node] {
				delete(g.filling, node)
			} else if expired || now-heard >= g.copySilence() {
				g.copyFailed(node)
			}
		}
	}
	// A moment longer than it is needed: who failed asks again at once.
	linger := time.Duration(g.host.cfg.ElectionTicks) * g.host.cfg.Tick
	if g.offer != nil && (expired || len(g.filling) == 0 && now-g.offer.used >= linger) {
		g.withdraw()
	} else if len(g.filling) > 0 && g.offer != nil {
		g.offer.used = now
	}
}

// stuckEvery is how often a leader looks for replicas that are stuck.
const stuckEvery = 5 * time.Second

// tickStuck finds replicas that do not get on with what they were sent while the leader has removed entries that they lack, and has raft
// begin with them anew: they get a copy. One with a full disk does not write messages that have been purged since, and would wait for ever.
func (g *Group) tickStuck() {
	now := g.shard.lastTick
	if g.state != raft.StateLeader || g.rn == nil || now-g.stuckAt < stuckEvery {
		return
	}
	g.stuckAt = now
	first, before := g.log.FirstIndex(), g.stuck
	g.stuck = nil
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.State == tracker.StateReplicate && pr.Match+1 < first {
			if g.stuck == nil {
				g.stuck = map[uint64]uint64{}
			}
			g.stuck[id] = pr.Match
		}
	})
	for node, match := range g.stuck {
		// The same at two looks: it is not merely slow.
		if was, found := before[node]; found && was == match {
			g.rn.ReportUnreachable(node)
		}
	}
}

// withdraw ends the offer.
func (g *Group) withdraw() {
	if o := g.offer; o != nil {
		g.offer = nil
		g.host.transfers.publish(g.cfg.ID, nil)
		o.unpin()
		g.host.transfers.release()
	}
}
