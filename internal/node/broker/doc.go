// Package broker executes client requests: it authenticates, checks permissions, resolves names, keeps sends in order and parks
// polls. Package route finds the node for a request, and package store runs it on a replica. The broker knows no frames, sockets or Raft.
//
// A gateway passes each connection to Connect, and calls the methods of Conn with the request structs of package wire:
//
//   - Send and Change report their outcome to the gateway's Answer.
//   - Poll returns a result that is borrowed until its Release.
//   - Login and Logout are plain calls.
//   - Get runs every other request by its row in the command table: see [Command]. Its handler gets an [Access] instead of the Conn.
//     Package admin registers the commands of operators.
//
// # Invariants
//
//   - Every request gets exactly one answer: an immediate error, a result, or a call of its Answer.
//   - The memory of a batch has one owner. Send takes it over, and releases it once the log has a copy, unless the log keeps it.
//   - Nothing that runs on a group's goroutine (Copied, Done) waits. It takes a send queue's mutex and then the locks of an Answer,
//     and neither is held during a wait.
//   - The sends of one connection to one partition are answered in request order, including rejections.
//   - A request runs under the identity that is bound to its connection, whatever the client claims.
//   - Every command of the table has an authorization rule.
//   - Status 58 is returned only for a request that never entered a log.
//   - A parked poll holds no goroutine, timer, memory budget or group member's turn.
package broker
