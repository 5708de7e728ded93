// Package sim runs a whole cluster under a seed: three to five nodes and their clients, in one process and on one
// goroutine. Time, the network and the disks are simulated; what the nodes run is the production code of segment, replica,
// partition and metadata. One seed decides everything that happens, so the same seed gives the same run, to the last line of
// its trace. docs/internals/simulation-replicas.md tells how to read one, and how to add a workload, a fault or a checker.
//
//   - world.go: time, chance, and the trace
//   - disk.go, network.go, node.go: what a node stands on, and the node
//   - conn.go, session.go, sender.go: how clients reach the nodes
//   - producer.go, consumer.go, member.go, admin.go, clerk.go: clients and what they do
//   - leases.go: leased sessions, with their checker
//   - overload.go: CPU time, and more groups than the nodes can keep awake
//   - durability.go: switches between caching and flushing, and the upgrade from release 0.7.0
//   - retention.go: what the nodes trim
//   - faults.go, corruption.go: what goes wrong
//   - ledger.go, check.go: what must hold
//   - run.go: the course of a run; seeds.go: which are run
//
// Raft draws election timeouts from crypto/rand: the caller has to set a seed there too, with cryptotest.SetGlobalRandom, and run one at a
// time.
package sim
