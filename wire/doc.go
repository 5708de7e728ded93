// Package wire is the codec of Iggy's binary protocol 0.11.0 and of the Whippet extension commands: frames, replies, evictions,
// checksums, primitives, message batches and every command, encoded and decoded. docs/internals/protocol describes their meaning.
//
// Applications use package client, and need this one only for its types and error codes. The examples encode a send and decode a reply.
//
// # Invariants
//
//   - No I/O, no logging, no goroutines, no clock. The only randomness is
//     [NewID].
//   - A decoder never panics and never allocates more than a small multiple of its input: every count is bounded by the remaining bytes.
//   - Decoding failures are [*DecodeError] (match with errors.Is against the
//     [DecodeKind] constants) or an [ErrorCode]; [StatusOf] turns either into
//     the code that goes on the wire.
//   - Encoders append to the caller's slice and never fail. A string that is too long for its length byte is never truncated. It is written
//     with length 0, which every decoder of a name rejects. [Validate] detects this in advance.
//   - Decoders copy the strings that they keep, with these exceptions, which borrow from their input and are valid only as long as it is
//     unchanged: [SendMessages], [PollMessages], [GetPollRouting], [PollMessagesOnPrimary], [PolledMessages], [Batch] and everything
//     reached through it, [Headers] values, and [Snapshot]. Use [Identifier.Clone] to keep a borrowed name.
//   - Sending, polling, verifying and stamping do not allocate; tests enforce this.
//   - The request's command, never the reply's content, determines how a reply is decoded: an empty payload has four meanings.
package wire
