// Package broker serves requests: it signs clients in, authorises, resolves
// names, and routes to the metadata group or to a partition's group. It knows
// nothing of frames and sockets, and nothing of raft.
//
// A gateway gives each connection to Connect and calls the methods of Conn with
// the request structs of package wire. There are three shapes:
//
//   - Send, pooled: the outcome goes to the gateway's Answer.
//   - Poll gives a result that is borrowed until its Release.
//   - Everything else is a plain call: Get, Login, Logout, and Change, whose
//     outcome goes to an Answer, too, since it waits for a commit.
//
// # Invariants
//
//   - Every request gets exactly one answer: an error at once, a result, or the
//     outcome that its Answer is told.
//   - The memory of a batch has one owner: Send takes it over and releases it
//     when the log has its own copy, or the log keeps it.
//   - Nothing that runs on a group's goroutine (Copied, Done) waits: it takes a
//     send queue's mutex, then what an Answer takes, and neither is held over anything
//     that waits.
//   - The answers to the sends of one connection to one partition come in the
//     order of the requests, refusals included.
//   - The identity of a request is that bound to its connection, whatever the
//     client says beside it.
//   - 58 is answered only for what never entered a log.
//   - A poll that waits holds nothing but its place: no goroutine, no timer, no room
//     for messages, and no turn of a group's member.
package broker
