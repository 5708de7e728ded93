// Package reader serves queries for messages from a [View], an immutable snapshot of a log. It locates the first record, verifies,
// filters, decrypts, converts and slices records, and assembles a [Result] for one vectored write. It opens no file and takes no lock of
// a log: it gets bytes from the view's [Source]s, and the formats from package record.
//
// # Life of a read
//
// The caller takes a View (segment.Log.View), lowers its End to the committed offset, and calls [Reader.Read]. A view has up to three
// parts, which a read crosses in the order of their offsets:
//
//	Image               Segments and Active            Tail
//	kept records   |    records in their Sources  |    entries in memory  |
//	           Boundary                       TailStart                  End
//
// image.go, segment.go and reader.go each walk one part. All three pass every batch to one function, decide (decide.go), which is the
// only place that knows what a batch contributes to a query. A new rule, such as an isolation level, belongs there or in a [Filter].
// A new place to keep segments, such as object storage, is a Source.
//
// # Invariants
//
//   - A read returns the messages that the log had when the view was taken, or [ErrGone]. It never retries: only the caller can take a
//     new view. A result may have fewer messages than the query's limits allow, so only Result.Next tells whether it reached the end.
//   - No byte from a Source is returned before it has been verified against a checksum.
//   - An error ends a read, but is reported only if the result is empty. What precedes a corrupt record is served, and the next read
//     begins at that record and reports it.
//   - Indexes, cursors and caches only save work. Without them, and wherever the bytes are held, a query returns the same messages.
//
// # Concurrency and ownership
//
// A Reader, a Cache and a filled View are safe for concurrent use. No lock is held during a call to a Source, so a slow one delays only
// its own read. A Result belongs to one goroutine. It holds its own references to the memory that it points into, so the view can be
// released as soon as the read has returned.
package reader
