// Package recovery decides what a suspect replica may do, and when it has recovered. It is a state machine without clock or I/O.
//
// A replica is suspect when it may have lost data that it acknowledged: its machine lost power while it cached writes, its log
// is corrupt, or its directory was emptied or replaced by an old copy.
//
// A suspect replica neither votes nor campaigns until its log matches a leader's up to the goal, the leader's last index at their first
// contact. That covers everything the replica ever helped to commit. Its acknowledgements count meanwhile, because it does have those
// entries. At first contact the leader resets raft's progress of the replica, which never decreases otherwise (leader.go).
//
// Votes are flushed, so they survive a power loss. A replica that may have lost them too does not even answer a leader until enough
// other voters have confirmed that they know of no newer term. After reaching the goal it waits for two election timeouts, until no
// election in which a forgotten vote counts can still be running.
//
// Without a leader, the suspect replicas hold a recovery election (election.go): when all voters have answered and none knows a leader,
// the one with the longest log is elected. Entries that reached no disk are then lost, which write caching allows. Unless
// the healthy voters elect a leader by themselves, there is none until all have answered, because the missing voter may have what the
// others lost. A node that is permanently gone is replaced by one with an empty directory, which answers. An empty replacement cannot win
// (Status.Lost), so a partition that has lost all its logs gets no leader.
//
// Learners must answer too, but cannot win. One that is ahead of every voter sets its log aside, unless that may have the last copy of an
// acknowledged entry: then the election stops for an operator (learners.go). The election does not wait for a learner that is being
// removed, unless flushed data was lost, nor for a node that was declared dead.
//
// TestEnumeration checks these rules in every leaderless state of small groups.
package recovery
