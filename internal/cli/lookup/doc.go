// Package lookup has the queries that several command groups make: consumers, queues, ranges of offsets, and blocked partitions.
package lookup
