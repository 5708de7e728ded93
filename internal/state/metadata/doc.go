// Package metadata is the state machine of the metadata group: streams, topics and partitions with their placement, users and their
// permissions, personal access tokens, consumer groups, and the table of sessions with the replies that a repeated request gets again.
//
// # Parts
//
//   - [Validate] checks a client's request before anything is proposed; [Command] is a validated request on its way into the log and
//     [Result] its outcome.
//   - entry.go is the format of a log entry. It is ours and does not follow the wire: what a client sent is translated at admission,
//     where also everything is resolved that may differ between nodes (time, defaults, candidates of placement).
//   - operations.go has a row for each operation. The apply files, one for each subject, have the bodies: what a client's request
//     becomes, what the log holds, and what it does to the state.
//   - option_catalog.go describes the options of topics, streams and users, and option_check.go checks them.
//   - [Machine] admits commands and applies entries.
//   - [Catalog] is an immutable snapshot of the applied state, which other goroutines read, without a lock. The session table changes with
//     every request and has its own lock.
//   - snapshot.go is the checkpoint: the whole state, versioned, equal bytes for equal states.
//
// # Invariants
//
//   - Applying is deterministic: no clock, no randomness, no iteration over a map, no I/O. Two machines that applied the same entries have
//     equal checkpoints, and a checkpoint plus the entries after it equals all entries.
//   - What [Validate] accepts can be applied. Bytes that are no entry give a [CorruptError], change nothing and fence the group.
//   - A refusal that depends on the state is decided when the entry is applied, and is committed with it: a repeated request gets
//     the same refusal. What depends on the request alone, or needs no order, is refused before the log.
//   - A request is executed at most once: by client id and request number.
//   - The published state does not move backwards when the log is reopened at an older checkpoint (replay.go).
//   - A Catalog never changes once it is published, nor does anything reached through it.
package metadata
