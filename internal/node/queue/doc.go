// Package queue presents a queue as a whole on any node. The locks and the progress of each partition are on its primary, in a [Local]
// (local*.go) and package share. The caller checks permissions.
//
// A receive request asks the nodes with primaries in rotation (receive.go). Acquisition has a transport of its own, because a reply that
// comes too late must return its messages (acquire.go). Waiting requests share one watch on each of those nodes, which wakes one of them
// (receivers.go). Acknowledgements go to the primaries, and are not repeated after an unknown outcome (acknowledge.go).
//
// Dead letters are sent after their rejection is committed, and finished after the send, so they arrive at least once (dead_letters.go).
package queue
