// Package partitioncmd implements the commands partition and segment.
package partitioncmd
