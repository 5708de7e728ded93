// Package admission decides when a write may enter a log.
//
// A write in a log cannot be withdrawn. If its client times out, it commits anyway, and the retry uses the same link or disk again. So the
// logs take only about as much as they have committed in the last two seconds. The rest waits here, where giving up costs nothing. While
// commits keep up, the windows double with each round trip.
//
// # Windows
//
// A partition that commits promptly may always have as many bytes pending as it has committed recently, so it never waits for another one.
// All other bytes are excess. They are limited for each partition, and for the whole node, since all its logs share the links and the
// disk. Once the node's window is full, small writes draw on a reserve, of which a partition may take a share of what is left. A
// partition whose last commit was fast does not share the bottleneck, so its writes of any size may use the first half of the reserve.
//
// # Order
//
// The writes of one partition enter in the order of their arrival. Partitions take turns by bytes, so a small write passes large ones of
// other partitions. A prompt retry resumes the position of the write that it repeats.
//
// [Scheduler] makes these decisions without a clock or a lock. [Gate] adds both, and the waiting.
package admission
