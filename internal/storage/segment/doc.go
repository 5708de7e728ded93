// Package segment keeps the log of one group in files: the segments of a partition or of the metadata group, which are also its Raft
// log. It appends, flushes, recovers, repairs and deletes them, and has the tail cache. Package record defines the bytes, and package
// reader serves consumers from the views that [Log.View] returns. docs/internals/storage-format.md has the byte tables and the crash
// arguments.
//
// # Life of an entry
//
// The owner of a [Log] passes new entries to [Log.Append]. That assigns their file positions, extends the chain of checksums and makes
// them readable from memory; it does no I/O, except to locate a truncation. The [Write] that it returns is then written by [Write.Do]
// and, if the topic requires it, made durable by [Write.Sync] or, for many logs at once, by [Flush]. Do and Sync may run on another
// goroutine than Append, but the writes of one log must be done in the order in which they were appended.
//
// # Invariants
//
//   - Replicas hold identical bytes for identical indexes, in files with identical names and boundaries: the records alone determine
//     the layout.
//   - An entry is in memory until it is written and applied. The entries in memory are always a suffix of the log.
//   - Entries at or below the committed index are never truncated.
//   - Nothing that fails its checksums is returned.
//   - A durable index entry is written only for a position that was flushed, and is removed durably before the log is truncated below it.
//   - Before bytes that a view can describe are changed or deleted, their source is marked as gone (source.go). A repair is exempt:
//     it restores the bytes that the view describes, and a read that overlaps it verifies what it gets.
//
// # Ownership
//
// One goroutine, the group's shard, owns a Log and calls the methods that are marked "Owner". All others may be called from any
// goroutine. Log.mu guards the structure and is never held across I/O.
//
// The log keeps an entry's Data until it leaves the tail cache, and shares it with views. It must not be changed after Append, or reused
// other than through [record.Memory].
package segment
