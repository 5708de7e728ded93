// Package route takes a request to the node that serves its group, and serves the requests of other nodes.
//
// [Router.Resolve] names the destination, and one loop (retry.go) repeats a request until it is served or its time is up. Sends have no
// goroutine to wait on: their queue in package broker calls Resolve and [Router.ForwardSend] for each attempt. A request from another
// node is served here or refused, and is never forwarded again. A standalone node is a cluster of one.
//
// A call between nodes is a [Declaration], or a [Query] if it covers many partitions. Any package above this one can declare and handle
// one. The router waits for the metadata, checks the leader, follows hints, retries as the effect allows, and transports errors.
//
// A node need not have a replica of a group. A [Partition] or a [Coordinator] stands for the group wherever it is, and its Local method
// returns nil unless this node has a voter. The leader then comes from the directory (directory.go), which leaders keep up to date
// (announce.go). Reads go to the primary, waits become watches there (watch.go), and operations on many partitions take one call per node
// (query.go). A partition that cannot be reached fails with status 58; it never reads as empty.
package route
