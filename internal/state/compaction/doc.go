// Package compaction decides when a partition is compacted and which of its messages survive. It has no clock, no goroutine and no
// files of its own: the store and the simulation run a pass through a Host.
//
// A pass reads everything below a boundary, and appends the newest message of each key to the log as kept records, with its original
// offset, timestamps and leader epoch. These records are the partition's new image. The last one makes every replica read from the
// image and delete the segments below the boundary. No file is ever rewritten, so replicas stay byte-identical, and recovery, repair
// and snapshots work as for any other entry. Readers do not see an interrupted pass; the next one resumes it.
//
// Invariants:
//
//   - Only a complete image frees an earlier or unfinished one. So a pass writes nothing unless all of it fits, and waits while it would
//     neither free the current image nor as many bytes of messages.
//   - A pass needs space to free space. So it starts while it still fits, whatever the dirty ratio, and producers wait before they take
//     that space (Demand).
//   - An image has at most one message per key. So a tombstone that has been in an image can be deleted without uncovering a value.
//   - A pass sees decided transactions only. Markers and aborted messages neither survive nor supersede a key.
//   - The last visible message below the boundary always survives, and the last kept record ends at the boundary. So every reader reaches
//     the end of the partition: if the last offset is hidden, a Kafka consumer gets a marker for it.
//   - Messages without a key, which predate the cleanup policy, always survive.
package compaction
