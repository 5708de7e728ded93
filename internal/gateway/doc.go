// Package gateway stands between transports and the broker: it decodes the
// frames of the protocol into the request structs of package wire, hands them to
// the broker, and encodes what comes of them. It owns the memory of bodies and
// of replies.
//
// A connection's login or bind chooses its protocol version (version.go). Requests of protocol 0.12 take the paths in the files named
// *012.go, with the codec of package v012, and reach the same broker.
//
// A transport (package tcp) gives each connection to Frames and calls Handle for
// each frame that it has cut out of its stream. What does not speak in frames
// calls the broker itself.
//
// # Invariants
//
//   - Every request gets exactly one Reply: returned by Handle, or given to the
//     connection's Sink. It is a reply frame, an eviction, or empty where the
//     protocol has no answer (a cancellation).
//   - A client of protocol 0.11 gets only error codes that package wire defines.
//   - A body has one owner: Handle takes it over and releases it, or the broker
//     does that with the body of a send.
//   - A Reply exists from the arrival of its request until it is written.
package gateway
