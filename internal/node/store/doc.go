// Package store runs this node's replicas and executes operations on them. It does not authenticate, check permissions or forward:
// packages broker and route do that. All it asks of another node is a leader's commit index, to bring a local replica up to date.
// Queues, retention, compaction and uploads run above it, and each follows the partitions through an [Observer].
//
// [Diff] decides which replicas to start, stop and delete. None starts before the catalog is current, and an [Incarnation] that the catalog
// has dropped never starts again. Callbacks (Copied, Done, watchers) run on a group's goroutine and must not block.
package store
