// Package record defines the bytes of a log: records, segment headers and sparse indexes, with their checksums and encryption. It opens
// no file and knows no query. Package segment keeps these bytes in files, and package reader serves messages from them.
// docs/internals/storage-format.md has the byte tables.
//
// # Entries and records
//
// An [Entry] is what Raft replicates, and a record is an entry as it is stored. There are two layouts:
//
//   - A data record is a header of [HeaderSize] bytes and a body, and takes a range of offsets. The body is the frames of an Iggy batch,
//     those frames compressed, a Kafka batch (a packed record, packed.go), or messages that survived compaction (a kept record, kept.go).
//     The header is that of Iggy's wire batch, with a stamp in the bytes that the protocol reserves. So a batch is stored without being
//     re-encoded, and served by clearing the stamp. A marker (transaction.go) is a data record without a body.
//   - A control record is a header of [ControlHeaderSize] bytes and a body for the state machine, and takes no offsets. See [Kind].
//
// A segment is a segment header followed by records. A [State] describes the boundary between two records, and a [Scanner] moves from
// one boundary to the next.
//
// # Integrity
//
// Each record header ends with a chain value: a hash of the previous chain value and of the header, which includes the checksum of the
// body. Equal chain values therefore imply equal logs up to that record, on any replica. Repair, snapshots and the read caches all
// identify bytes by it.
//
// A Scanner verifies headers only. Whoever uses a body must call [VerifyBody] first, which needs no key: the checksum of an encrypted
// body covers the ciphertext. Headers are never encrypted.
//
// An [Index] is a hint. It can be missing, short or stale, so a position from it is trusted only once a valid record is found there.
//
// # Conventions
//
// Functions that take a header or a record do not check its length, unless they say so. Bytes from outside must first pass [IsData] or
// a Scanner. Functions named Put write in place and keep no reference. [Keys] is safe for concurrent use; the other types are not.
package record
