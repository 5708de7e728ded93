package sim

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"
	"weak"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

const (
	dataDir = "data"
	metaDir = dataDir + "/metadata"
	// partsDir has a directory for each partition.
	partsDir = dataDir + "/partitions"
	tick     = 100 * time.Millisecond
	epoch    = 1_700_000_000_000_000 // µs since 1970, when a run begins
	// votesBytes has the log of votes rewritten again and again.
	votesBytes = 1 << 10
)

// node is one node: its disk, and the process when there is one.
type node struct {
	w    *world
	c    *cluster
	id   uint64
	disk *disk
	boot int // of the machine

	host   *replica.Host // nil = no process
	run    int           // counts processes: what was planned for an earlier one is void
	clock  *nodeClock
	paused bool          // the process stands still
	slow   time.Duration // what a write to the disk takes at most
	since  time.Duration // when it was last disturbed
	lost   bool          // it lost something of its disk, and may not have it back yet

	cpu processor

	tenancy

	settings   settings
	meta       *metadata.Machine
	metaRaft   *replica.Group
	leases     leaseNode
	parts      map[replica.GroupID]*part
	reconciled *metadata.Catalog // of the last compare
	swept      bool
	handing    bool                                          // partitions of consumer groups are being handed over
	due        []bool                                        // by worker: its next turn is planned
	waiting    []func()                                      // what clients asked while it stood still
	closed     map[replica.GroupID]weak.Pointer[segment.Log] // logs of deleted partitions
	known      map[replica.GroupID]known                     // what its replicas must not forget
	replaced   bool                                          // it came back with an old directory once
	badVotes   bool                                          // its votes were corrupted, and it has not started since
	forgot     bool                                          // it may have started without some of its votes
	unflushed  bool                                          // it has stopped with a fenced group
	voteless   bool                                          // a group has found its votes gone
	freed      freedSpace
}

// settings are what may change between two starts.
type settings struct {
	shards     int
	offsetKeys int
	files      int // that may be open
	checkpoint int64
	room       int64 // for the requests of a group
}

// known is what a replica knows as long as it is not suspect: the newest term in which it told others something that counts, and the log up
// to what it has applied.
type known struct{ term, applied, epoch uint64 }

// part is a partition on a node.
type part struct {
	id          replica.GroupID
	incarnation store.Incarnation
	previous    *part // the incarnation before it, until that has stopped
	stopped     bool
	machine     *partition.Replica
	group       *replica.Group // nil = it is being started
	gone        bool
	cutting     bool
	ownersTerm  uint64                   // see knowsOwners
	storing     []*partition.OffsetWrite // of members of groups, taken and not yet answered
}

// nodeClock runs a little too fast or too slow.
type nodeClock struct {
	w     *world
	start time.Duration
	rate  float64
	wall  uint64 // at the start
}

func (c *nodeClock) Mono() time.Duration { return time.Duration(float64(c.w.now-c.start) * c.rate) }
func (c *nodeClock) Now() uint64         { return c.wall + uint64(c.Mono().Microseconds()) }

func (c *nodeClock) Cutoff(age uint64) uint64 { return c.Now() - min(c.Now(), age) }
func (c *nodeClock) Status() clock.Status     { return clock.Status{Wall: c.Now(), Trusted: true} }

func (n *node) String() string                 { return fmt.Sprintf("node %d", n.id) }
func (n *node) say(format string, args ...any) { n.w.say(n.String(), format, args...) }
func (n *node) up() bool                       { return n.host != nil && !n.disk.dead }

// later plans something for the process that runs now: it does not happen when that has ended.
func (n *node) later(d time.Duration, do func()) {
	run := n.run
	n.w.after(d, func() {
		if n.run == run && n.up() {
			do()
		}
	})
}

// start begins a process. When that fails it is tried again, as a supervisor does.
func (n *node) start() {
	if n.up() || n.absent {
		return
	}
	w := n.w
	n.run++
	n.since, n.paused = w.now, false
	n.clock = &nodeClock{w: w, start: w.now, rate: 1 + float64(w.rng.IntN(41)-20)/1000}
	n.clock.wall = epoch + uint64((w.now + w.between(0, 200*time.Millisecond)).Microseconds())
	if err := n.open(); err != nil {
		n.say("does not start: %v", err)
		n.host, n.disk.mem = nil, n.disk.mem.KillClone() // its locks are gone
		if n.badVotes {
			n.say("its operator empties the data directory")
			n.replaceDirectory(vfs.NewMem(n.id))
		} else {
			n.c.startFailed(n, err)
		}
		run := n.run
		w.after(w.between(500*time.Millisecond, time.Second), func() {
			if n.run == run {
				n.start()
			}
		})
		return
	}
	n.say("starts, %d shards, %d offset keys", n.settings.shards, n.settings.offsetKeys)
	n.beat()
	if n.c.moves == nil {
		n.retain()
		n.handOver()
	}
	if n.c.elastic != nil {
		n.runDuties()
	}
}

func (n *node) open() error {
	if n.c.moves != nil {
		return n.c.moves.open(n)
	}
	n.disk.mount()
	fs := n.disk.fs
	host, err := replica.Open(context.Background(), n.withJournal(replica.Config{
		FS: fs, Dir: dataDir, NodeID: n.id, ClusterID: [16]byte{1}, BootID: fmt.Sprint(n.boot),
		Clock: n.clock, Logger: slog.New(&logger{n: n, run: n.run}),
		Transport: port{n}, Shards: n.settings.shards, Tick: tick,
		CacheBytes: 256 << 10, MaxOpenFiles: n.settings.files, CheckpointBytes: n.settings.checkpoint,
		MaxGroupBytes: n.settings.room, VotesBytes: votesBytes, TransferDeadline: n.c.offerDeadline,
		BallastBytes: 256 << 10, ReserveBytes: 64 << 10, Manual: true,
	}))
	if err != nil {
		return err
	}
	if n.unflushed && !host.Identity().Unflushed {
		n.w.fail("%v takes its last stop for clean, although a group was fenced", n)
	}
	n.unflushed, n.badVotes = false, false
	n.host, n.due, n.parts = host, make([]bool, len(host.Workers())), map[replica.GroupID]*part{}
	n.reconciled, n.swept, n.handing, n.voteless, n.freed.full = nil, false, false, false, false
	n.current, n.readIndex, n.announced, n.proposing = n.c.elastic == nil, 0, false, false
	n.closed = map[replica.GroupID]weak.Pointer[segment.Log]{}
	nodes := make([]uint8, 0, len(n.c.nodes))
	for _, id := range n.c.founders() {
		nodes = append(nodes, uint8(id-1))
	}
	n.meta = metadata.New(metadata.Config{Replica: uint8(n.id - 1), Nodes: nodes, SealedEnd: n.sealedEnd})
	n.meta.Subscribe(func(cat *metadata.Catalog) {
		if n.c.elastic != nil && !n.disk.dead {
			n.c.elastic.observe(n, cat)
		}
		n.later(0, func() { n.compare() })
	})
	if _, err := vfs.MakeDirs(fs, metaDir); err != nil {
		return err
	}
	n.metaRaft, err = host.StartGroup(context.Background(), n.metadataConfig(replica.GroupConfig{
		ID: replica.MetadataGroup, Dir: metaDir, Voters: n.c.founders(), Persisted: true, Preferred: n.id == 1, SegmentBytes: n.c.segment,
		Machine: &watched{Machine: n.meta, n: n, id: replica.MetadataGroup},
	}))
	if err != nil {
		return err
	}
	n.remembers(n.metaRaft, true)
	n.compare()
	return nil
}

// beat lets the process look at its clock.
func (n *node) beat() {
	n.stir()
	n.later(tick/5, n.beat)
}

// stir has the node's shards run soon: there is something for them.
func (n *node) stir() {
	if !n.up() {
		return
	}
	for i := range n.settings.shards + 1 {
		n.turn(i)
	}
}

// turn plans a turn of one worker. What writes to the disk takes as long as that is slow.
func (n *node) turn(i int) {
	if n.due[i] {
		return
	}
	n.due[i] = true
	shards, pace := n.settings.shards+1, 20*time.Microsecond
	switch {
	case i >= shards:
		pace = n.w.between(100*time.Microsecond, 100*time.Microsecond+n.slow)
	case n.w.chance(50):
		pace = n.w.between(pace, 5*time.Millisecond) // other processes have the processor
	}
	if i < shards {
		pace = max(pace, n.cpu.busyUntil-n.w.now)
	}
	n.later(pace, func() {
		n.due[i] = false
		if !n.paused && n.cpu.run(n.host.Workers()[i], n.w.now) && n.up() {
			n.turnAll()
		}
	})
}

func (n *node) turnAll() {
	for i := range n.due {
		n.turn(i)
	}
}

// pause lets the process stand still, or go on.
func (n *node) pause(still bool) {
	if n.paused == still || !n.up() {
		return
	}
	n.say("%s", map[bool]string{true: "stands still", false: "goes on"}[still])
	n.paused, n.since = still, n.w.now
	if still {
		return
	}
	waiting := n.waiting
	n.waiting = nil
	for _, f := range waiting {
		f()
	}
	n.turnAll()
}

// died ends the process immediately, at any point. Whatever it still does has no effect.
func (n *node) died(how string) {
	if n.disk.dead || n.host == nil {
		return
	}
	n.say("dies %s", how)
	n.disk.mem = n.disk.mem.KillClone()
	n.ended()
}

// cutPower has the machine or its volume lose power, and what was not flushed.
func (n *node) cutPower() {
	n.say("loses power")
	n.loseCache()
	n.ended()
}

// loseCache is the end of what was not flushed: the machine is restarted, or only the volume is mounted again.
func (n *node) loseCache() {
	n.c.powerFailures++
	n.lost, n.disk.unwritten = n.lost || !n.c.persisted, nil
	if n.w.chance(3) {
		n.say("its volume is mounted again, without a reboot")
		n.disk.mem = n.disk.mem.RemountClone(n.w.rng.Uint64())
		return
	}
	n.boot++
	n.disk.mem = n.disk.mem.CrashClone(n.w.rng.Uint64())
}

// replaceDirectory gives a node that is down an old or an empty data directory.
func (n *node) replaceDirectory(with *vfs.Mem) {
	n.disk.mem = with
	n.disk.free()
	clear(n.known)
	n.replaced, n.badVotes, n.unflushed = true, false, false
}

// ended is the end of a process, as the others see it.
func (n *node) ended() {
	n.disk.dead = true
	n.host, n.waiting = nil, nil
	n.since = n.w.now
	for _, p := range n.c.links {
		if p.from == n || p.to == n {
			// The machine's kernel tells the others soon, if there still is one.
			p.shutSoon()
		}
	}
	for _, k := range n.c.conns {
		if k.n == n {
			k.lose()
		}
	}
}

// stop shuts the process down gracefully. It first transfers the leaderships that other nodes accept.
func (n *node) stop(then func()) {
	n.say("is stopped")
	until := n.w.now + time.Second
	var try func()
	try = func() {
		led := n.led()
		for _, g := range led {
			transfer(g, n.c.other(n))
		}
		busy := len(led) > 0 || n.leadsDeleted()
		if busy && n.w.now < until {
			n.stir()
			n.later(50*time.Millisecond, try)
			return
		}
		h := n.host
		if !busy {
			_, _ = h.HandOver(context.Background()) // only says goodbye
			for n.up() && h.Turn() {
			}
		}
		if err := h.Close(context.Background()); err != nil {
			n.say("its stop is not clean: %v", err)
		}
		if !n.up() {
			return // it died meanwhile
		}
		n.say("has stopped")
		n.unflushed = n.fenced()
		n.ended()
		then()
	}
	try()
}

// leadsDeleted reports whether the node leads a partition that is about to be stopped. A hand-over of it would wait for a turn of its
// shard, which nothing would run.
func (n *node) leadsDeleted() bool {
	for _, p := range n.parts {
		if p.gone && p.group != nil && p.group.Status().Role == replica.Leader {
			return true
		}
	}
	return false
}

// led are the groups that this node leads, in order.
func (n *node) led() []*replica.Group {
	var led []*replica.Group
	for _, g := range n.groups() {
		if g.Status().Role == replica.Leader {
			led = append(led, g)
		}
	}
	return led
}

func (n *node) groups() []*replica.Group {
	var gs []*replica.Group
	if n.metaRaft != nil {
		gs = append(gs, n.metaRaft)
	}
	for _, id := range sortedKeys(n.parts) {
		if p := n.parts[id]; p.group != nil && !p.gone {
			gs = append(gs, p.group)
		}
	}
	return gs
}

// beside has a reader poll the partition whose files are being replaced: readers do not wait for that.
func (n *node) beside(file string) {
	for _, p := range n.parts {
		if p.group != nil && p.machine != nil && !p.gone && strings.HasPrefix(file, replicaDir(p.incarnation)+"/") {
			n.read(p, partition.PollQuery{Strategy: wire.PollingStrategy{Kind: wire.StrategyFirst}, Count: 10, MaxBytes: 1 << 16})
			return
		}
	}
}

// giveAway hands over some of the groups that this node leads, and reports whether that was any.
func (n *node) giveAway() bool {
	tried := false
	for _, g := range n.led() {
		if n.w.chance(2) {
			transfer(g, n.c.other(n))
			tried = true
		}
	}
	n.stir()
	return tried
}

// transfer asks for a leadership to be handed over, and does not wait.
func transfer(g *replica.Group, to *node) { _ = g.TransferLeader(doNotWait, to.id) }

// compare executes the result of store.Diff. failed are replicas whose start is to be retried.
func (n *node) compare(failed ...store.Incarnation) {
	cat := n.meta.Catalog()
	if !cat.Bootstrapped() {
		return
	}
	soon := func(do func()) {
		n.later(n.w.between(0, 5*time.Millisecond), func() {
			do()
			n.stir()
		})
	}
	actions := store.Diff(cat, store.Inventory{
		Node: n.replicaID(), Current: n.current, Reconciled: n.reconciled, Running: n.runningEpoch, Unreconciled: failed,
	})
	if n.current {
		n.reconciled = cat
	}
	var stops []*part
	for _, i := range actions.Stop {
		if p := n.parts[i.Group()]; p != nil && !p.gone {
			p.gone, stops = true, append(stops, p)
		}
	}
	for _, i := range actions.Start {
		p := &part{id: i.Group(), incarnation: i, previous: n.parts[i.Group()]}
		n.parts[p.id] = p
		soon(func() { n.startPart(p, cat) })
	}
	for _, p := range stops {
		soon(func() { n.stopPart(p) })
	}
	n.assign(cat, metadata.MetadataRef)
	for _, i := range actions.Changed {
		n.assign(cat, i.GroupRef)
	}
	n.sweep(cat)
}

func (n *node) runningEpoch(id replica.GroupID) (uint64, bool) {
	if p := n.parts[id]; p != nil {
		return p.incarnation.Epoch, true
	}
	return 0, false
}

// startPart starts a replica that cat assigns to the node.
func (n *node) startPart(p *part, cat *metadata.Catalog) {
	if p.gone {
		return // it will be stopped in a moment, and never ran
	}
	if p.previous != nil && !p.previous.stopped {
		n.later(time.Millisecond, func() { n.startPart(p, cat) })
		return
	}
	p.previous = nil
	n.checkStart(p.incarnation)
	if n.known[p.id].epoch != p.incarnation.Epoch {
		n.known[p.id] = known{epoch: p.incarnation.Epoch}
	}
	n.c.ledger(p.id)
	cfg := n.configure(p, cat)
	_, err := vfs.MakeDirs(n.disk.fs, cfg.Dir)
	var g *replica.Group
	if err == nil {
		g, err = n.host.StartGroup(context.Background(), cfg)
	}
	if err != nil {
		if n.up() {
			n.say("partition %s does not start: %v", p.id, err)
			n.c.startFailed(n, err)
		}
		n.later(5*time.Second, func() {
			if n.parts[p.id] == p {
				delete(n.parts, p.id)
				n.compare(p.incarnation)
			}
		})
		return
	}
	p.group = g
	n.assign(n.meta.Catalog(), p.incarnation.GroupRef)
	n.remembers(g, cfg.Persisted)
}

// configure creates the state machine of a replica, and returns the configuration of its group.
func (n *node) configure(p *part, cat *metadata.Catalog) replica.GroupConfig {
	i := p.incarnation
	mp, _ := cat.Lookup(i.GroupRef)
	cfg := i.GroupConfig(cat, mp)
	cfg.Dir, cfg.SegmentBytes, cfg.ControlBytes, cfg.Preferred = replicaDir(i), n.c.segment, n.c.segment, mp.Preferred == n.replicaID()
	t := cat.StreamByID(i.Stream).TopicByID(i.Topic)
	p.machine = partition.New(partition.Config{
		Stream: t.Stream, Topic: t.ID, Partition: mp.ID, Clock: n.clock, OffsetKeys: n.settings.offsetKeys, Position: n.meta.Applied,
	})
	cfg.Persisted, cfg.PersistControl = t.Config.Durability != 0, t.Config.ConsumerOffsetDurability != 0
	cfg.Machine = &watched{Machine: p.machine, n: n, id: p.id}
	return cfg
}

// promises notes what a replica says in a term. One that is suspect promises nothing.
func (n *node) promises(id replica.GroupID, m *raftpb.Message) {
	if n.c.moves != nil && n.c.moves.switches != nil {
		n.c.moves.switches.sent(n, id, m)
	}
	counts := m.GetType() == raftpb.MsgVoteResp || m.GetType() == raftpb.MsgAppResp
	if g := n.group(id); counts && !m.GetReject() && m.Context == nil && g != nil && !g.Suspect() { // with a context it is no answer of raft's
		k := n.known[id]
		n.known[id] = known{max(k.term, m.GetTerm()), k.applied, k.epoch}
	}
}

// remembers looks whether a group that was started still knows what it has to. A loss of power is no excuse for one that is persisted.
func (n *node) remembers(g *replica.Group, persisted bool) {
	id, st, k := g.ID(), g.Status(), n.known[g.ID()]
	voteless := n.voteless
	n.voteless = false
	n.checkPageCache(g)
	switch {
	case n.c.ledger(id).deleted:
	case voteless:
		n.w.fail("%v does not find the votes of group %s, which it has stored", n, id)
	case g.Suspect() && (!persisted || n.forgot || slices.Contains(n.c.ledger(id).hurtOn, n)):
	case st.Term < k.term:
		n.w.fail("%v knows term %d of group %s, and has voted or stored something in term %d", n, st.Term, id, k.term)
	case st.LastIndex < k.applied:
		n.w.fail("%v has applied index %d of group %s, and its log ends at %d", n, k.applied, id, st.LastIndex)
	}
}

// checkPageCache fails the run if a group goes on with bytes that a failed flush has left in the page cache only.
func (n *node) checkPageCache(g *replica.Group) {
	if len(n.disk.unwritten) == 0 {
		return
	}
	for _, s := range g.Log().Segments() {
		if n.disk.evict(s.File) {
			n.w.fail("%v relies on bytes of %s that will never reach the disk", n, s.File)
		}
	}
}

func (n *node) stopPart(p *part) {
	if p.previous != nil && !p.previous.stopped {
		n.later(time.Millisecond, func() { n.stopPart(p) })
		return
	}
	n.checkDeletion(p.incarnation)
	if p.group != nil {
		n.closed[p.id] = weak.Make(p.group.Log())
		if err := n.host.StopGroup(context.Background(), p.id, true); err != nil && n.up() {
			n.say("partition %s does not stop: %v", p.id, err)
		}
	}
	if !n.up() {
		return
	}
	if p.stopped = true; n.parts[p.id] == p {
		delete(n.parts, p.id)
	}
	if n.disk.fs.RemoveAll(replicaDir(p.incarnation)) != nil { // also of one that was never started
		n.sweepAgain()
	} else if n.parts[p.id] == nil {
		n.host.Forget(p.id)
	}
}

// sweepAgain is for what the disk did not let go. The store leaves that to its next start, which a run may not have.
func (n *node) sweepAgain() {
	n.later(time.Second, func() {
		n.swept = false
		n.compare()
	})
}

func partDir(id replica.GroupID) string {
	return path.Join(partsDir, fmt.Sprintf("%d-%d", id.Created(), uint64(id)&(1<<20-1)))
}

// replicaDir returns the directory of a replica. As in the store, its name has the epoch unless that is 0.
func replicaDir(i store.Incarnation) string {
	if i.Epoch == 0 {
		return partDir(i.Group())
	}
	return fmt.Sprintf("%s@%d", partDir(i.Group()), i.Epoch)
}

// sweep deletes what is left of partitions that were deleted while the node was away.
func (n *node) sweep(cat *metadata.Catalog) {
	if n.swept {
		return
	}
	n.swept = true
	dirs, err := n.disk.fs.List(partsDir)
	if err != nil && !vfs.IsNotExist(err) {
		n.sweepAgain()
		return
	}
	if !n.up() {
		return
	}
	have := store.Inventory{
		Node: n.replicaID(), Current: n.current, Reconciled: cat, Running: n.runningEpoch, Recorded: n.host.RecordedGroups(),
	}
	for _, d := range dirs {
		var i store.Incarnation
		if fields, _ := fmt.Sscanf(d.Name, "%d-%d@%d", &i.Created, &i.Partition, &i.Epoch); fields < 2 {
			continue
		}
		for ref := range cat.Assignments() { // the name lacks the stream and the topic
			if ref.Group() == i.Group() {
				i.GroupRef = ref
			}
		}
		have.Directories = append(have.Directories, i)
	}
	actions := store.Diff(cat, have)
	n.swept = !actions.Undecided
	for _, i := range actions.Delete {
		if n.checkDeletion(i); n.disk.fs.RemoveAll(replicaDir(i)) != nil || !n.up() {
			n.sweepAgain()
			return
		}
	}
	for _, id := range actions.Forget {
		n.host.Forget(id)
	}
}

func sortedKeys[K ~uint64, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// logger brings what the product says into the trace.
type logger struct {
	n     *node
	run   int
	attrs string
	group replica.GroupID // that the lines are about
}

func (l *logger) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (l *logger) Handle(_ context.Context, r slog.Record) error {
	if l.n.run != l.run || l.n.disk.dead {
		return nil
	}
	text, stack := l.attrs, ""
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "stack" {
			stack = a.Value.String() // has addresses
		} else {
			text += " " + a.String()
		}
		return true
	})
	l.n.say("%s: %s%s", strings.ToLower(r.Level.String()), r.Message, text)
	l.n.voteless = l.n.voteless || !l.n.replaced && strings.HasPrefix(r.Message, "the votes of a group are lost")
	l.n.freed.observe(r.Message, l.group)
	if m := l.n.c.moves; m != nil && m.switches != nil {
		m.switches.logged(l.n, l.group, r.Message)
	}
	// Of a deleted partition a loss of power can bring back any part.
	if strings.Contains(text, "the files before it are missing") && !l.n.c.ledger(l.group).deleted &&
		!slices.Contains(l.n.c.ledger(l.group).lostOn, l.n) && !l.n.freed.explains(text, l.group) {
		l.n.w.fail("node %d misses files that nobody else has deleted:%s", l.n.id, text)
	}
	if stack != "" {
		l.n.w.lines = append(l.n.w.lines, stack)
		l.n.w.fail("node %d: %s%s", l.n.id, r.Message, text)
	}
	return nil
}

func (l *logger) WithAttrs(as []slog.Attr) slog.Handler {
	c := *l
	for _, a := range as {
		c.attrs += " " + a.String()
		if id, ok := a.Value.Any().(replica.GroupID); ok {
			c.group = id
		}
	}
	return &c
}

func (l *logger) WithGroup(string) slog.Handler { return l }
