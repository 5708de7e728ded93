// Package compressed converts Iggy batches to and from their compressed form, which is the same on the wire, in the log (record kind 4)
// and in backups. It has no state and does no I/O.
//
// A compressed batch is the header of the plain batch, the checksums of its messages, and then its frames as one LZ4 block or Zstandard
// frame, with zeros for their checksums. It keeps the batch checksum of the plain batch. A primary can therefore stamp it without
// decompressing it, and recognizes a retry in either form. A second checksum covers the body as it is stored.
package compressed
