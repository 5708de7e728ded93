// Package route takes a request to the node that serves its group, and serves the requests of other nodes.
//
// [Router.Resolve] names the destination, and one loop (retry.go) repeats a request until it is served or its time is up. Sends have no
// goroutine to wait on: their queue in package broker calls Resolve and [Router.ForwardSend] for each attempt. A request from another
// node goes straight to package store, and is never forwarded again. A standalone node is a cluster of one.
package route
