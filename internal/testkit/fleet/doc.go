// Package fleet runs clusters of whole nodes inside a test, with a network and disks in memory. The suites in test/integration use it.
//
// This is a complete test, in a file that imports "testing" and "github.com/whippetmq/whippet/internal/testkit/fleet":
//
//	func TestNodeCatchesUpAfterAKill(t *testing.T) {
//		t.Parallel()
//		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
//			f.Grow(3) // nodes 1 to 3, and the record "a" in each partition of the topic "s.t"
//			f.Kill(3)
//			f.Send(1, "b")
//			f.Start(3, fleet.Joining(1))
//			f.Settle()
//			f.Expect(3, "a", "b")
//		})
//	}
//
// In virtual time, the clock advances only when all goroutines wait. A minute of timeouts therefore takes a fraction of a second, and a
// test may assert how long something took. A helper that fails ends the test, and the nodes stop when the test ends.
//
// # Nodes
//
// Machine i has the address 127.0.0.i, and runs the node "ni" with the root user iggy/iggy. [Fleet.Start] takes changes to the
// configuration, such as fleet.First, fleet.Joining(1), fleet.Founder(i, 3) and fleet.WithKafka. A restart needs them again: [Fleet.Grow]
// starts node 1 with First, and the others with Joining(1). Any node may lead a partition afterwards.
//
// [Fleet.Settle] waits until the running nodes are the whole cluster, so it cannot succeed while a member is down. For any other
// condition, call f.Await("what", func() bool { … }). It waits for minutes, so measure the time if the test needs a limit.
//
// f.Running[i] is the [Node] on machine i, or nil. It has the methods of the server and of [machine.Controls], and the node's components as
// fields. For example, p, err := f.Running[1].Partition(t.Context(), "s.t", 0) returns that node's view of a partition, and
// f.Running[2].Lead(t.Context(), "s.t", 0) makes node 2 its leader. Both may fail during an election. p.Leader is a replica ID, or -1.
// Replica IDs start at 0: in a cluster from Grow or Founder, the leader runs on machine p.Leader+1.
//
// # Faults
//
//   - Processes: [Fleet.Stop], [Fleet.Kill] and [Fleet.Wipe].
//   - Links: [Fleet.CutLinks] and [Fleet.Block]; f.Net has all other faults of the network.
//   - Disks: [Fleet.Fill] and [Fleet.FlipBits]; f.Fault decides the outcome of each operation.
//   - Clocks: [Fleet.SkewClock].
//
// # Clients
//
//   - [Fleet.Send] and [Fleet.Expect] write and read all partitions of "s.t" with the Go client. It connects to the given machine, finds
//     the leaders from there, and retries through a failover.
//   - [Fleet.Connect] returns the Go client, and [Fleet.KafkaClient] returns franz-go.
//   - [Raw], [FrameClient] and [LeasedSession] send single frames of Iggy's protocol, and [RawKafka] single requests of Kafka's.
//
// # Prepared clusters
//
// [Nodes] has three founders whose leaders stay where the test puts them; its machines are 0 to 2. [FailoverRig] measures how long a
// steady load stalls during a fault. [BadDiskRig] has slow disks, [PowerRig] power failures, [FarTopic] a node without a replica,
// [Tenants] two users, and [StoreFixture] an object store. [MirrorFixture] mirrors another cluster. The function [Start] runs one node on a
// real port and disk.
//
// A helper belongs here only if two suites use it.
package fleet
