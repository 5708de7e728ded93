// Package cluster proves what a cluster promises, on real processes: that sends reach a partition's primary wherever it is
// without the session moving, and that nothing acknowledged is lost, doubled, altered or reordered whatever fails.
//
// Bounds on time are for nodes that run at full speed, and wider under the race detector. The long versions run with WHIPPET_SLOW=1.
package cluster
