// Package upkeep runs retention, compaction and uploads for the partitions that this node leads. Each step is an entry in the partition's
// log, so all replicas stay identical.
//
// One goroutine checks which steps are due (retention_loop.go). It starts at most one cut, one compaction job (compaction_job.go) and one
// tiering job (tiering.go) per partition. A step that deletes because of a topic's settings first confirms that the catalog is current.
//
// Another goroutine completes the time indexes of all local replicas (time_index.go), which changes no log.
package upkeep
