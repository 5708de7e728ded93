// Package scrub measures what the scrub costs in throughput and in the page cache. It needs Linux, and a temporary
// directory on a disk.
package scrub
