// Package timeindex says which offsets of a partition may have records from a given time on. The time is the timestamp that Kafka's
// consumers see, in milliseconds. Producers choose it, so it has no order.
//
// An [Index] holds an upper bound of the timestamps for each range of offsets. It describes only committed records of one purge
// generation. Their offsets never change, so it stays correct through truncation, retention, compaction, offloading and repair. A bound
// that is too high costs a read, and never changes a result.
package timeindex
