// Package diagnosis has the rules by which a cluster tells its operator what is wrong, their texts, and the histories that they need.
// It has no clock, lock or I/O: package admin takes the samples, authorizes, and collects the findings of all nodes.
//
// # Invariants
//
//   - One node judges each object, so all nodes report the same: the leader of its coordinator a Kafka group, the metadata leader an Iggy
//     group, and a primary its partition. A history is in that node's memory, and starts again when the leader changes.
//   - Histories are bounded in length and number. A stopped group that was in use only briefly has none.
//   - A crash or a loss of records is judged by stored facts, so its warning returns after a restart: a node's crashes, and a group's
//     generation number, age and offsets.
//   - A missing sample causes no warning. The node or partition that did not answer is a failure of its own.
package diagnosis
