// Package partition is the state machine of one partition on one node: it numbers and stamps batches on the primary,
// remembers which requests were done, and keeps the offsets of consumers. It knows neither sockets nor consensus; it is
// driven by internal/replica (replica.Machine) and serves polls from views of the log (internal/storage/segment, internal/storage/reader).
//
// Two kinds of state live here and are never mixed:
//
//   - Applied state is a function of the committed log alone: the next offset, the newest timestamp, consumer offsets,
//     dedup rows, idempotent producers, transactions, the trim and purge positions, the image of a compacted partition, the manifest of
//     a tiered one. It is equal on every replica that has applied the same index, and that is all a checkpoint holds.
//     Apply uses no clock, randomness or map order.
//   - Admission state exists only while this node leads: the next offset to give, the newest timestamp given, requests
//     in flight, offset writes waiting for Fold. It starts at Lead(true) from the applied state, which then holds all
//     that is older, and is thrown away at Lead(false).
//
// Invariants, each with a test that tries to break it:
//
//   - Offsets are dense in the log, although compaction hides some from readers: the base offset of every applied batch is the
//     state's next offset; anything else is an InvariantError and the replica must stop.
//   - One request (client id, user id, number and body) takes effect at most once as long as its row exists; a row goes
//     only through a committed forget record. Another body under the same number is another request.
//   - The batches of an idempotent producer's epoch are appended once each and in sequence, as long as its row exists; a row is
//     removed only when a committed record is applied.
//   - No batch or offset of a transaction is admitted after its marker, even if the producer's row has been evicted (see package txn).
//   - Readable <= Stable <= Next (see Ends), and only a purge lowers one of them.
//   - Base timestamps never decrease, except after a seal record that carries a time.
//   - A stored offset never lies above the newest committed offset, except that of an external group.
//   - Rows, keys, requests in flight and folded writes are bounded.
//
// Concurrency: methods of replica.Machine run on the shard's goroutine, one at a time. Poll, Offset, CurrentOffset and
// Stats may be called from any goroutine; they read atomics and an offset table behind a read lock that no I/O is done
// under. So may Begin, End and Drained, by which the members of consumer groups take turns.
package partition
