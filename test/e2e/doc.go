// Package cluster proves what a cluster promises, on real processes: that sends reach a partition's primary wherever it is
// without the session moving, and that nothing acknowledged is lost, doubled, altered or reordered whatever fails.
//
// The tests run in parallel. Their time bounds tell one behaviour from another, such as a handover from an election, and are wider under
// the race detector; speed targets go through package speed. The long versions run with WHIPPET_SLOW=1.
package cluster
