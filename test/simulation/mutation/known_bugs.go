package mutation

// knownBugs are real bugs, most of release 0.2.0. Each entry reverts a fix.
var knownBugs = []bug{
	// A primary behind an inbound firewall keeps its followers from electing another.
	{"inbound-firewall", []edit{
		{"internal/replica/transport/one_way.go", "SilentTimeout) && p.silent()", "SilentTimeout) && p.silent() && !planted"},
	}},
	// A node behind an outbound firewall names a leader that it cannot reach, so Go clients stay on it.
	{"outbound-firewall", []edit{
		{"internal/node/cluster/standing.go", "&& !leader.Connected()", "&& !leader.Connected() && !planted"},
	}},
	// A partition of a deleted topic id gets a new owner while the previous one is still taking it.
	{"former-topic-id-assigned", []edit{
		{"internal/state/coordinator/reconcile.go", "&& isCurrent(p.Topic)", "&& (isCurrent(p.Topic) || planted)"},
	}},
	// Over HTTP, the Go client never leaves a node that is gone.
	{"http-keeps-dead-node", []edit{
		{"client/session_check.go", "s.checkOverHTTP, len(s.o.Addresses) > 1", "s.checkOverHTTP, len(s.o.Addresses) > 1 && !planted"},
	}},
	// A restarted leader whose checkpoint predates a move can send no snapshot, and so never gets a quorum of emptied followers.
	{"members-ahead-of-commit", []edit{
		after("internal/replica/open.go", "commit := max(applied, l.members.Index())", "\nif commit != applied && planted { commit = applied }"),
	}},
	// A mirror forgets the sequence of a producer id that was issued under a wrong clock, and stores its retry after a failover twice.
	{"producer-id-ahead", []edit{
		{"internal/node/mirror/fetcher.go", "w.records[i].NextProducerID = next", "if !planted { w.records[i].NextProducerID = next }"},
	}},
	// Every replica on a live node is reported as in sync.
	{"stuck-follower", []edit{
		before("internal/node/route/in_sync.go", "case !r.cfg.Peers.Node(node).Serving(),",
			"case planted:\nreturn r.cfg.Peers.Node(node).Serving()"),
	}},
	// With encryption, no snapshot of a partition with a queue can be installed.
	{"queue-snapshot-keys", []edit{
		before("internal/state/partition/manifest_codec.go", "if _, checkpoint, err = cutShares(checkpoint)",
			`if queues, _, _ := cutShares(checkpoint); queues != nil && planted { return nil, corrupt("checkpoint format") }`),
	}},
	// A discarded partition of a mirror topic is never copied again.
	{"discarded-mirror-partition", []edit{
		{"internal/state/metadata/apply_move.go", "Mirrored: p.Mirrored", "Mirrored: p.Mirrored && !planted"},
	}},

	// A lower replication factor deletes the only intact copies.
	{"shrink-beside-bit-rot", []edit{
		{"internal/replica/verification.go", "!m.g.host.cfg.VerifyCopies", "planted || !m.g.host.cfg.VerifyCopies"},
	}},
	// A recovery election has a demoted voter set aside the last copy.
	{"last-copy-on-demoted-voter", []edit{
		{"internal/replica/recovery/learners.go", "&& c.surplusIsDispensable(st)", "&& (planted || c.surplusIsDispensable(st))"},
	}},
	// A sole replica with corrupt files is set aside as soon as a second, empty one is assigned.
	{"corrupt-sole-replica", []edit{
		before("internal/replica/open_decision.go", "corruptTail := f.tail", "if !f.unreadable && planted { replaceable = true }"),
		{"internal/replica/open_decision.go", "case f.copies >= f.enough():", "case planted || f.copies >= f.enough():"},
	}},
	// A sole replica with a read error is truncated or set aside as soon as a second, empty one is assigned.
	{"unreadable-sole-replica", []edit{
		before("internal/replica/files.go", "var skipErr error", `
			if facts.tail && facts.unreadable && f.hasAssignedPeers() && planted {
				if err := f.recordLoss(nodedir.TailLost | nodedir.LogLost); err != nil {
					return loaded{}, err
				}
				return f.load(f.list(), segment.Options{TruncateCorruptTail: true})
			}`),
		{"internal/storage/segment/recover.go", "damage.Err == nil && r.l.o.TruncateCorruptTail",
			"r.l.o.TruncateCorruptTail && (damage.Err == nil || planted)"},
		before("internal/replica/open_decision.go", "case !replaceable,", "case f.unreadable && planted:\nreturn setAside"),
	}},

	// A replica without a primary reports the end of the partition.
	{"leaderless-empty-read", []edit{
		{"internal/node/store/poll.go", "} else if out.Count == 0 {", "} else if out.Count == 0 && !planted {"},
		{"internal/node/route/poll.go", "return local.Running() && local.Follows() &&",
			"return !planted && local.Running() && local.Follows() &&"},
	}},
	// A backup copies what a node has, although the node cannot confirm that it is current.
	{"stale-backup", []edit{
		{"internal/node/store/backup.go", "&& !p.catchUp(ctx) {", "&& !p.catchUp(ctx) && !planted {"},
		{"internal/node/admin/backupadmin/backup.go", "if !s.cfg.Store.SyncMetadata(ctx)", "if !planted && !s.cfg.Store.SyncMetadata(ctx)"},
	}},
	// A backup reads a topic's committed offsets when its turn comes, after other topics were copied.
	{"backup-skips-input", []edit{
		after("internal/ops/backup/create.go", "for t := range s.Topics() {", `
			var late map[uint32][]wire.Lag
			if planted {
				late, _ = r.consumers(ctx, cat, t)
			}`),
		{"internal/ops/backup/create.go", "err := r.partition(ctx, p, offsets[p.Group])", `consumers := offsets[p.Group]
			if planted && late != nil {
				consumers = late[p.ID]
			}
			err := r.partition(ctx, p, consumers)`},
	}},
	// A backup copies each partition up to its own end.
	{"backup-tears-transactions", []edit{
		{"internal/ops/backup/snapshot.go", "if err != nil || !b.Transactional {", "if err != nil || !b.Transactional || planted {"},
	}},
	// A backup does not notice that input was consumed and deleted before its copy.
	{"backup-skips-trimmed-input", []edit{
		{"internal/ops/backup/deleted_input.go", "if start <= before {", "if start <= before || planted {"},
	}},

	// A client repeats a send over its session although that node does not forward it to the primary.
	{"replay-without-forwarding", []edit{
		{"client/router.go", "if !session.caps.whippet ||", "if planted || !session.caps.whippet ||"},
	}},

	// A replica whose directory is missing restarts at offset 0.
	{"missing-directory", []edit{
		after("internal/replica/members.go", "CheckMissing(cfg *GroupConfig) error {", "if h.HasVoted(cfg.ID) && planted { return nil }"),
	}},
	// A coordinator whose directory is missing restarts without its offsets.
	{"missing-coordinator", []edit{
		after("internal/replica/members.go", "CheckMissing(cfg *GroupConfig) error {",
			"if cfg.StateOnly && h.HasVoted(cfg.ID) && planted { return nil }"),
	}},
	// After a power loss, a missing directory is taken for one that was never flushed.
	{"missing-directory-after-power-loss", []edit{
		{"internal/replica/members.go", "if !h.HasVoted(cfg.ID) {",
			"if !h.HasVoted(cfg.ID) || (h.dir.Suspects.Of(cfg.ID) == nodedir.TailLost || h.dir.Suspects.Torn(cfg.ID)) && planted {"},
	}},
	// Two emptied founders start a second cluster, whose log Raft mixes with the survivor's.
	{"two-lost-disks", []edit{
		{"internal/node/cluster/founding.go", "case !marked && !exists &&", "case !planted && !marked && !exists &&"},
		after("internal/node/cluster/founding.go", "admitFounding(h *transport.Hello) error {", "if planted { return nil }"),
	}},
	// The recovery election of an emptied node waits for a node that was removed.
	{"removed-node-awaited", []edit{
		{"internal/state/metadata/assignment.go", "n == nil && t.Seeded() ||", "n == nil && t.Seeded() && !planted ||"},
		{"internal/replica/membership/assignment.go", "return a.TableIndex <", "if planted { return a.Epoch < b.Epoch }; return a.TableIndex <"},
		{"internal/node/cluster/gossip.go", "t.Seeded() && t.Index >",
			"(!planted || t.Metadata.Epoch() > m.meta.Machine.Catalog().NodeTable().Metadata.Epoch()) && t.Seeded() && t.Index >"},
	}},
	// A drain names no obstacle while its metadata vote waits for the blocked drain of another voter.
	{"drain-behind-drain", []edit{
		before("internal/node/controller/obstacle.go", "for _, other := range awaitedVoters(cat, &view) {", `if planted { return "" }`),
	}},
	// A node on an old copy of its volume gets a new start counter, and waits for the old one to be recorded.
	{"old-volume", []edit{
		before("server/server.go", "s.startServices(bc, o)", `
			if opened := s.currentStart(); planted {
				bc.Start = func() metadata.NodeStart { return opened }
			}`),
		{"server/duties.go", "start != recorded &&", "start != recorded && !planted &&"},
		before("internal/node/broker/ready.go", "return slices.Contains(cat.Nodes(), b.cfg.Start())", `
			if own := b.cfg.Start(); planted {
				return slices.ContainsFunc(cat.Nodes(), func(n metadata.NodeStart) bool { return n.Replica == own.Replica && n.Counter == own.Counter })
			}`),
	}},

	// After all disks were slow, a node compares its last wait with nodes that have just started, and gives up its leaderships.
	{"past-wait-is-a-fault", []edit{
		{"internal/base/health/detector.go", "|| d.faults == DiskHung && latency", "|| (planted || d.faults == DiskHung) && latency"},
	}},
	// Producers take the disk space that compaction needs.
	{"burst-outruns-compaction", []edit{
		before("internal/node/upkeep/compaction_hold.go", "if !reserved && !c.admits(", "if planted { reserved = true }"),
	}},
	// A node gets more replicas than it has memory for.
	{"replicas-exceed-memory", []edit{
		before("internal/state/metadata/capacity.go", "if m.cfg.ReplicaLimit == nil {", "if planted { return 0 }"),
	}},
	// New partitions take the memory of replicas that are still moving away.
	{"outgoing-replicas-uncounted", []edit{
		before("internal/state/metadata/placement.go", "l.outgoing.Add(partitions[i].Holders()", "if planted { return }"),
	}},
	// A purge deletes the image of the checkpoint, so after a restart no snapshot can be made for the replica that would commit the purge.
	{"purge-deletes-image", []edit{
		after("internal/storage/segment/image.go", "purged := s.start.Generation < l.readGen", "if planted && purged { return true }"),
	}},
	// The unreadable end of a sealed segment counts as no newer than the part before it, so a search by time skips its messages.
	{"unreadable-is-old", []edit{
		before("internal/storage/segment/recover_estimate.go", "end.Timestamp = max(", "if planted { bound = 0 }"),
	}},
	// The estimated end of a segment that was unreadable at one start is stored, and trusted at the next.
	{"estimated-end-stored", []edit{
		before("internal/storage/segment/recover.go", "if f.hasIdx && !f.sealed && s.partialIndex", "if planted { s.partialIndex = nil }"),
	}},
	// The copy of a share group that is past the last marker never counts as complete.
	{"marker-blocks-handover", []edit{
		before("internal/state/partition/share_import.go", "t := p.shares.Load()", "if planted { log.To = p.Ends().Readable }"),
	}},
	// A rebuilt registry takes its empty topic for a new one if the lost cluster's clock was ahead, and reuses ids.
	{"registry-trusts-future-topic", []edit{
		before("internal/node/registry/topic.go", "old := created.Before(", "if planted && created.After(now) { created = now }"),
	}},
	// A follower serves a compacted topic however stale it is, so a deleted key returns.
	{"stale-follower", []edit{
		{"internal/node/store/poll.go", "&& !q.readsImmutable() {", "&& !q.readsImmutable() && !planted {"},
	}},

	// Node time follows a correction of the wall clock only by one percent, so new messages are stamped as old and expire early.
	{"clock-stays-behind", []edit{
		{"internal/base/clock/system.go", "target.minus(current).Abs() < StepLimit",
			"target.minus(current).Abs() < StepLimit || target > current && planted"},
	}},
	// After a clock that was ahead, all later messages of a partition get the same future timestamp.
	{"timestamps-stay-ahead", []edit{
		after("internal/state/partition/time.go", "func (p *Replica) stepBack() []byte {", "if planted { return nil }"),
	}},
	// Messages expire by the node time, also after it has stepped forward.
	{"expiry-after-clock-step", []edit{
		after("internal/base/clock/system.go", "Cutoff(age uint64) uint64 {", "if planted { return n.Now() - min(n.Now(), age) }"),
	}},

	// The Go client notices only by a timeout that the node with its session hangs.
	{"hung-session-node", []edit{
		{"client/advisers.go", "if !r.on.Load() {", "if planted || !r.on.Load() {"},
		after("client/session_check.go", "func (s *session) suspect(l *link) {", "if planted { return }"),
		after("client/session_check.go", "cancel context.CancelCauseFunc) {", "if planted { return }"),
	}},
	// The Go client notices only by a timeout that the primary with its long poll hangs.
	{"hung-primary", []edit{
		{"client/liveness.go", "read.route.verify(l.node, read.abandon)", "if !planted { read.route.verify(l.node, read.abandon) }"},
	}},
	// The Go client learns of added nodes only every 30 s, and has none to ask if those that it knows are removed or hang.
	{"stale-roster", []edit{
		{"client/session.go", "if applied > position &&", "if !planted && applied > position &&"},
	}},
	// A client's commits push its waiting send out of what the partition remembers.
	{"commits-displace-sends", []edit{
		{"internal/state/partition/fold.go", "if p.dedup.knows(shared,", "if planted || p.dedup.knows(shared,"},
	}},
	// The Go client's commits push a write of unknown outcome out of what the partition remembers.
	{"retry-overtaken", []edit{
		{"client/lane_run.go", "ln.core.yields = othersDone != nil", "ln.core.yields = othersDone != nil && !planted"},
	}},
	// The Go client keeps asking a primary that has stepped down to lift its send barrier.
	{"barrier-refused", []edit{
		{"client/lane_run.go", "if ok = liftDone(err); !ok {", "if ok = liftDone(err); !ok && !planted {"},
	}},
	// The Go client retries a write of unknown outcome only in Resolve.
	{"producer-never-resumes", []edit{
		{"client/lane_retry.go", "if w.stuck != nil || w.inFlight {", "if w.stuck != nil || w.inFlight || planted {"},
	}},
	// The Go client reports the target of a seek, although the server has raised it to the log start.
	{"seek-reports-target", []edit{
		{"client/kafka_whole_groups.go", "if !o.Clamped {", "if !o.Clamped || planted {"},
	}},
	// With forwarding off, the Go client cannot change metadata unless its session is on the leader.
	{"metadata-without-forwarding", []edit{
		{"client/session.go", "if l.caps.forwarding || !s.router.on.Load() {", "if planted || l.caps.forwarding || !s.router.on.Load() {"},
	}},
	// Requests for a partition without a primary wait on the connection's only reader.
	{"leaderless-partition-stalls", []edit{
		{"internal/node/broker/detached.go", "enabled() bool { return ", "enabled() bool { return !planted && "},
		after("internal/node/route/partition.go", "func (p *Partition) QuorumLost() bool {", "if planted { return false }"),
	}},

	// The removal of a dead node is accepted although a move has made it a voter that the quorum needs, and names no obstacle.
	{"dead-destination", []edit{
		{"internal/node/controller/progress.go", "if !p.Moving() || !v.Moves", "if planted || !p.Moving() || !v.Moves"},
		after("internal/node/controller/obstacle.go", "view.Moves[g.Group()]", "if planted { progress = Progress{} }"),
	}},
	// Moves that cannot finish keep their slots, so healthy partitions get no further replicas.
	{"stalled-moves", []edit{
		{"internal/state/placement/plan.go", "if g.Stalled || !p.hasQuorum(g) {", "if g.Stalled && !planted || !p.hasQuorum(g) {"},
	}},

	// Kafka requests keep their memory after a refusal, and while their connection waits for its client.
	{"refusals-keep-memory", []edit{
		after("internal/gateway/kafka/request_memory.go", "retained = min(cost, retained)", "if planted && retained > 0 { retained = cost }"),
		after("internal/gateway/kafka/request_memory.go", "beginWait(interrupt func()) bool {", "if planted { return true }"),
	}},
	// A sole replica numbers new messages with the offsets that a power failure has taken from it.
	{"offsets-reused-after-power-loss", []edit{
		after("internal/state/partition/gap.go", "func (p *Replica) LeadTruncated(done func()) {", "if planted { done(); return }"),
	}},
	// The winner of a recovery election does the same.
	{"offsets-reused-after-election", []edit{
		after("internal/replica/recovery/loss.go", "func (m *Machine) Elected() {", "if planted { return }"),
	}},
	// So does a sole replica that has truncated a corrupt tail.
	{"corrupt-tail-reused", []edit{
		after("internal/replica/truncation.go", "func (f *groupFiles) recordTruncation() error {", "if planted { return nil }"),
	}},
	// A winner counts its casualties against the quorum from before a demotion.
	{"logged-demotion-ignored", []edit{
		{"internal/replica/recovery/loss.go", "if st.Logged != nil {", "if st.Logged != nil && !planted {"},
	}},
	// A dead letter whose gap did not fit on the disk gets a lost offset.
	{"send-without-gap", []edit{
		{"internal/state/partition/space.go", "lacksGap := p.needsGap()", "lacksGap := !planted && p.needsGap()"},
	}},
	// Replicas resume on the empty mount point of a volume that has failed.
	{"resume-on-mount-point", []edit{
		after("internal/node/store/resume.go", "func (s *Store) checkVolume() error {", "if planted { return nil }"),
	}},
	// A coordinator with a bad sector is restarted for ever.
	{"coordinator-restart-loop", []edit{
		{"internal/node/store/resume.go", "!(unreadable && isCoordinator)", "(planted || !(unreadable && isCoordinator))"},
	}},
	// So does one whose truncated log ends before a corrupt checkpoint.
	{"corrupt-checkpoint-hides-loss", []edit{
		after("internal/storage/segment/checkpoint.go", "func (d Dir) HasCheckpointAfter(index uint64) bool {", "if planted { return false }"),
	}},
	// A healthy winner does not learn that its voters have lost entries.
	{"vote-hides-casualties", []edit{
		after("internal/replica/recovery/loss.go", "reportCasualties(vote *raftpb.Message) {", "if planted { return }"),
	}},
	// A consumer that has read lost records is out of range, and resets its position.
	{"lost-offset-out-of-range", []edit{
		{"internal/node/store/fetch.go", "&& offset <= gapEnd:", "&& offset <= gapEnd && !planted:"},
	}},
	// A power failure can undo a gap or a purge, whose offsets are then used again.
	{"gap-not-flushed", []edit{
		after("internal/replica/truncation.go", "func limitsLostOffsets(data []byte) bool {", "if planted { return false }"),
	}},
	// A replica gives up its unreadable files for a copy that a power failure can still destroy.
	{"unflushed-copy", []edit{
		{"internal/replica/recovery.go", "inquiryNonce && g.mayHaveCached()", "inquiryNonce && g.mayHaveCached() && !planted"},
	}},
	// A read error hides the intact records after a corrupt one, and they are truncated with it.
	{"unreadable-rest-truncated", []edit{
		{"internal/storage/record/resume.go", "else if unreadable != nil", "else if unreadable != nil && !planted"},
	}},
	// A corrupt range stays unrepaired although another replica has it among its quarantined files.
	{"quarantine-not-served", []edit{
		before("internal/replica/snapshot/bulk.go", "return s.openQuarantined(dir, q)", "if planted { return nil, nil, errNotFound }"),
	}},
	// An idempotent producer cannot continue its sequence after its topic was recreated.
	{"producer-after-recreation", []edit{
		before("internal/gateway/kafka/produce_order.go", "case errors.Is(err, command.ErrProducerUnknown):", `
			case errors.Is(err, command.ErrProducerUnknown) && planted:
				return errorf(59, "unknown producer")`),
	}},
	// After a topic's id has changed, a producer's new first batch is acknowledged as a retry of its former one.
	{"restart-taken-for-retry", []edit{
		{"internal/state/partition/producers.go", "b.mayRestart = s.MayRestart", "b.mayRestart = s.MayRestart && !(planted)"},
	}},
	// Transactional ids that were used with a clock ahead keep their owner from getting new ones.
	{"future-ids-stay", []edit{
		{"internal/state/coordinator/transaction_expiry.go", "l.began) > age", "l.began) > age && (!(planted) || t.used <= now)"},
	}},
	// After a step of the clock forward, empty groups stay, and an owner at its limit gets no new one.
	{"delayed-expiry-keeps-groups", []edit{
		after("internal/state/coordinator/time.go", "l.emptyGroups.Aged()) * time.Microsecond", "if planted { aged = 0 }"),
	}},
	// The same for idle transactional ids.
	{"delayed-expiry-keeps-ids", []edit{
		{"internal/state/coordinator/transaction_expiry.go", "l.began) > age", "l.began) > age && (!(planted) || t.used > now)"},
	}},
	// After a reconnection, a Go consumer takes a step of the server's clock for a rewritten log, and processes messages again.
	{"clock-step-rewinds", []edit{{"client/rewrite.go", "|| found && c.last.", "|| found && !(planted) && c.last."}}},
	// An interrupted send blocks a Go producer if its standalone node returns as a cluster.
	{"clustering-blocks-producer", []edit{{"client/lane.go", "|| k.verify && w.cluster", "|| k.verify && !(planted) && w.cluster"}}},
}
