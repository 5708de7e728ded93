// Package kafka runs unmodified Kafka clients and tools against real nodes: `make interop-kafka`. It is a module of its own, so that
// their dependencies stay out of the product's. The other programs are pinned in the directory programs, and installed on first use.
package kafka
