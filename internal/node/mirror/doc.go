// Package mirror copies topics with equal offsets from a source: Kafka, or another Whippet cluster.
//
// Every node runs a copier for each mirror, which serves the partitions that the node leads. The metadata leader also runs a supervisor,
// which copies topics, configs, ACLs and group offsets, and promotes topics. Neither stores progress: a partition's position is its log
// end, and everything else is in the catalog.
//
// A partition is copied in a session with one leader of the source, in one leader epoch. These rules keep both logs equal:
//
//   - A session begins by verifying that the source continues the local log, and ends with its first error.
//   - If the source does not continue the log, the topic is stopped. It is never truncated or deleted.
//   - A forwarded write is acknowledged only once the session that sent it has copied it back, and it is applied here.
//   - The limits that were copied from the source delete only what the source has deleted.
//   - A promotion pauses writes only if its inventory of the source has no blocker, and not soon after a cancelled attempt.
//   - Copied records and local writes are ordered by the partition's log, which refuses the first after its "end of mirror" record and
//     the second before it. A stale catalog can therefore delay a promotion, but not mix the two.
package mirror
