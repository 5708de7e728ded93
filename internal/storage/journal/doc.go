// Package journal makes small writes to many files durable with one flush (group commit). It is a redo log of a node: the caller writes
// to its files first, without flushing them, and then gives a copy of the bytes to [Journal.Append]. The journal is read only after
// a crash ([Replay]) or a failed flush ([Journal.Restore]). docs/internals/storage-format.md has the layout.
//
// The file is a ring. In its first lap zeros are written ahead of the batches, so that few flushes write file system metadata. It is
// created when the node starts, and removed by [Journal.Close].
//
// # Invariants
//
//   - A batch is written only after the previous one is durable, so only the newest can be torn.
//   - Space is reused only after the files of its records have been flushed (a checkpoint), and a durable batch says so.
//   - A record is replayed only while its guard file exists. An owner that truncates or replaces a file flushes it and durably removes
//     the guard first, which works even when the journal is full or has failed.
//   - A writer never waits for the journal to become usable: when it is missing, full or failed, Append declines and the caller flushes its
//     own files.
//   - After a failed flush of a file the journal may have the only copy of its data. It is then kept until the file has been restored.
package journal
