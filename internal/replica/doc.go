// Package replica runs replicated groups: every partition and the metadata are one group each. A group is a raft group on
// go.etcd.io/raft/v3 whose log is the partition's own segment log; this package knows nothing of what an entry means, the
// group's Machine does. Outside of it only those who carry its messages know of raft.
//
// # Threads
//
// A Host is the replica side of one node. It has a shard of its own for the metadata group and Config.Shards shards for the partitions. One
// goroutine at a time runs all groups of the shard: it takes the whole inbox, steps messages and proposals of the groups that have any,
// handles what raft wants done, writes, applies, and gives the shard up. It is the shard's loop, a submitter that found the shard idle
// (Group.TrySubmitInline), or a log writer that has nothing more to flush. Everything a group owns (its raft node, its waiters, its
// Machine's admission state) belongs to the goroutine that runs the shard; other goroutines post to the inbox or read the atomics behind
// Group.Status. Besides the shards there are two log writers (which flush, for the metadata and for the partitions), one writer of terms
// and votes, one of suspicions, one that has the system begin to write to the device, a checkpointer (checkpoints, background flushes)
// and a reaper (deletion of segments). Open starts these; a copy or a repair has a goroutine while it lasts. All have ended when Close
// returns.
//
// Links and replies keep goroutines of their own, so that a slow disk cannot delay the heartbeats of other shards. Entries are sent at
// once: batching them for 1 ms gains 3 % at most, and delays sends that need only the faster follower. A new commit index is sent at once
// only to a follower that has readers (commit_notice.go).
//
// # A turn
//
// A turn is rounds until the inbox is empty. A round takes it, and alternates between two halves until nothing is left: every group
// that has work steps its messages, admits its requests, makes one proposal of them and collects what raft wants done; then the messages
// to other nodes leave, and the writes are done, while the followers do theirs. The end of a write is stepped into raft, which is work for
// the first half again. Votes of all groups of a round go to the votes writer together.
//
// A group whose only voter is this node uses raft to become leader and for nothing else, see solo.go.
//
// Turns read no clock but Config.Clock, write only through Config.FS and send only through Config.Transport, and with
// Config.Manual there is no goroutine: a simulation calls Host.Turn.
//
// # Other nodes
//
// Messages of groups go through Config.Transport, and what arrives is given to Host.Step. A Transport that is also a Controls carries
// frames between shards: all heartbeats of a tick in one, which is a ping too. Package presence makes of them who is alive, which groups
// sleep, who may answer reads without asking, and who asks for votes when a leader is gone; presence.go joins the groups to it. A node that
// answers a ping promises to stay out of elections for a while, and the promises of a quorum are the leader's lease; presence/doc.go tells
// why that makes a sleeping group safe. Rules for campaigning are in presence/campaign.go; how leadership is handed on is in handover.go.
// Appends travel apart from all this, and a leader reads for a lagging follower only what its node can take (catchup.go).
// A node that answers pings may still be unable to write; its replicas then leave the leadership to others (unfit.go).
//
// # Parts of a group
//
// A Group owns the raft node, the write path and its phase (phase.go). It delegates the rest:
//
//   - membership.Config says which replicas exist, and Mover changes that.
//   - lag.Tracker tells a leader which followers have caught up, and which are out of sync (in_sync.go).
//   - recovery.Machine keeps a replica that may have lost acknowledged data from voting until it has resynchronized. Package nodedir
//     detects such a loss at startup, for example a reboot without a graceful shutdown. A killed process loses nothing, and nor does a
//     replica that flushes its writes (durability.go).
//   - snapshot.Sender and snapshot.Receiver copy a checkpoint and segments to a replica that needs entries which the log no longer has.
//   - groupFiles opens and replaces the files, and repairer fixes corrupt ranges with data from other replicas (suspend.go).
//
// recovery.go and snapshot.go connect those packages to raft. guard.go rejects the peer messages that raft must not see.
// space.go has the rules for full disks, interruption.go those for other storage errors, and open_decision.go those for damaged files.
//
// # Membership changes
//
// The layer above gives every replica the desired membership (Mover.Assign) and starts an empty replica on each new node. The group's
// own log holds the actual membership. On every tick the leader takes the step that membership.Config.Next computes: it records the
// target, adds learners, promotes them when they have caught up, transfers the leadership if it has to go itself, demotes the old voters
// and removes them. One voter changes at a time, without joint consensus. No progress is stored, so a new leader simply continues, and a
// cancellation is just another target. Once Mover.Finished is true, the removed replicas may be deleted.
//
//   - A raft ID is an epoch and a node, and is never reused. Messages and heartbeats name both replicas. Status, TransferLeader, the
//     transport and package presence use node IDs.
//   - A learner catches up from a snapshot, within Config.MoveRate. Two of the eight transfer slots are reserved for voters.
//   - After a demotion, a quorum of the remaining voters has every acknowledged entry (demotion.go).
//   - Before a demotion, the voters that stay scrub and repair their logs (verification.go).
//   - The configuration survives a restart without a checkpoint (members.go).
//   - A solo group holds its requests, drains its writes and wins a new term with a new raft node. A sleeping leader wakes up, and sends
//     a removed follower its resignation.
//   - A recovery election asks all assigned replicas. Learners answer but cannot win. One with its own promotion in its log becomes a
//     voter. Any other whose log is ahead of every voter's sets it aside and catches up again, unless it may have the last copy of an
//     acknowledged entry or belongs to the metadata group: then the election stops for an operator. The election does not wait for a dead
//     node, nor after a mere power failure for the destination of a cancelled move; if such a replica returns with entries that were
//     overwritten, it sets its log aside too.
//
// The layer above must start a replica with a current assignment after the node's directory was replaced, and must never start one whose
// deletion has begun. A group that never gets an assignment writes and sends nothing of all this.
//
// # Invariants
//
//   - A request's outcome is told exactly once: by the Machine (Admit that answers, Apply) or by Request.Fail.
//   - ErrNotAdmitted and ErrDiskFull mean that the request never entered the log. ErrOutcomeUnknown means that it may
//     have been.
//   - A waiter is bound to (index, term) of the entry that carries its request. An entry of another term at that index
//     never completes it.
//   - Nothing is acknowledged before its write is done and, unless the caching mark is stored, flushed; a write that failed on a
//     full disk is retried, never skipped, so the log on disk is always a prefix of raft's. Only a snapshot can replace such writes, and
//     raft restarts from it.
//   - After a failed flush nothing is known of the file: the group is fenced, other groups go on. A flush of the whole
//     volume is one of all groups that depend on it. A fenced group resumes only from its files.
//   - Terms and votes are flushed before anything that depends on them leaves the node.
//   - While a replica is bound by a promise to its leader it grants no vote to another replica, and asks for none, unless the leader tells
//     it to. A leader that may have told it to has no lease.
//   - A leader sleeps only when a quorum, and every replica that is up, has answered that it sleeps. One that has woken since says so with
//     its next answer.
//   - A sleeping replica is notified when its assumptions stop holding: followers when their leader steps down, and a leader when a
//     follower stops following.
//   - A group without work has no timer and no goroutine, and no heartbeat while a quorum is up; its Machine is ticked now and
//     then, in turn with the others.
//   - A leader whose log may lack acknowledged entries tells its Machine, and no replica recovers until that is logged (truncation.go).
//   - A suspect replica gives no vote, except when all voters have answered, none knows a leader, and the longest log is
//     chosen. Suspicion ends only durably. Files are replaced by a copy only as a whole, and raft hears of a snapshot only
//     when its files are in place.
//   - A partition's log or an unreadable metadata log is set aside only if another replica has confirmed a copy (copies.go), or
//     if it is a learner's whose surplus is dispensable (recovery/learners.go). An unreadable tail is set aside with its log, and is
//     truncated only if its flush has failed.
//   - Nothing is appended to a partition's log whose end had to be estimated because of a read error.
//   - A corrupt range is repaired only with data that matches the chain on both sides of it.
package replica
