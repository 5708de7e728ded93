package protocol

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// forwarding sets cluster.forwarded_networks. A fleet's frame clients are at 127.0.1.2.
func forwarding(networks ...string) func(*server.Config) {
	return func(c *server.Config) { c.Cluster.ForwardedNetworks = networks }
}

func readRoster011(t *testing.T, c *fleet.FrameClient) []wire.Node {
	t.Helper()
	var roster wire.Roster
	err := roster.Decode(c.Do(&wire.GetClusterMetadata{}).Body)
	if err != nil {
		t.Fatal(err)
	}
	return roster.Nodes
}

func readRoster012(c *fleet.FrameClient) []byte {
	c.Incarnation = 0
	c.WriteBody(wire.OpNonReplicated, wire.CodeGetClusterMetadata, nil)
	return c.Await().Body
}

func readRoute012(c *fleet.FrameClient, partition uint32) []byte {
	c.Incarnation = 0
	c.WriteBody(wire.OpNonReplicated, 105, binary.LittleEndian.AppendUint32(wire.Name("t").Append(wire.Name("s").Append(nil)), partition))
	return c.Await().Body
}

// expectSendAndCommit uses the connection for each partition of a topic that has three.
func expectSendAndCommit(t *testing.T, c *fleet.FrameClient, incarnation func(partition uint32) uint64) {
	t.Helper()
	for partition := range uint32(3) {
		c.Incarnation = incarnation(partition)
		for _, q := range []wire.Request{c.SendRequest(partition), frameCommit(partition, 0)} {
			reply := c.Do(q)
			if reply.Status != 0 || reply.Closed || reply.Evicted {
				t.Fatalf("%v, partition %d: %+v", q.Code(), partition, reply)
			}
		}
	}
}

// With more than one node in any roster, Iggy 0.9's client would commit only at the advertised addresses.
func TestForwardedClientOfIggy09StaysOnItsConnection(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3}, forwarding("127.0.0.0/8"), func(c *server.Config) { c.Cluster.Forwarding = false })
		c := f.LoginFrames011(1)
		for range 3 {
			nodes := readRoster011(t, c)
			if len(nodes) != 1 || nodes[0].Name != "n2" || nodes[0].TCP != 8090 {
				t.Fatalf("roster %+v, want only n2, to fail over to", nodes)
			}
		}
		expectSendAndCommit(t, c, func(uint32) uint64 { return 0 })

		goClient := f.LoginFrames011(1)
		goClient.Do(&wire.Capabilities{})
		if len(readRoster011(t, goClient)) != 3 {
			t.Error("the Go client, which has its own fallback, does not learn all nodes")
		}
		f.Kill(2)
		f.Await("n3 in the roster", func() bool { return readRoster011(t, c)[0].Name == "n3" })
	})
}

func TestExcludedNetworkLearnsAllNodes(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3}, forwarding("0.0.0.0/0", "!127.0.1.0/24"))
		nodes := readRoster011(t, f.LoginFrames011(1))
		if len(nodes) != 3 {
			t.Errorf("roster %+v", nodes)
		}
	})
}

// A load balancer may lead the client's next connection to any node, so all must give the same replica ID and the same routes.
func TestForwardedClientOfIggy010SeesOneReplica(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3}, forwarding("127.0.0.0/8"))
		le := binary.LittleEndian
		views := map[uint32]uint32{}
		for node, sdk := range map[int]string{1: "go-sdk", 2: "rust-sdk", 3: "java-sdk"} {
			c := f.LoginFrames012As(node, sdk)
			roster := readRoster012(c)
			nodes := roster[4+le.Uint32(roster):] // the count, then for each node the replica ID first, and the role and status last
			if le.Uint32(nodes) != 1 || nodes[4] != 0 || !slices.Equal(nodes[len(nodes)-2:], []byte{0, 0}) {
				t.Fatalf("n%d: roster %x, want only replica 0, a healthy leader", node, roster)
			}
			expectSendAndCommit(t, c, func(partition uint32) uint64 {
				route := readRoute012(c, partition)
				if len(route) != 25 || route[24] != 0 || le.Uint64(route[8:]) < c.Session {
					t.Fatalf("n%d: route %x, want replica 0 at a current position", node, route)
				}
				view := le.Uint32(route[16:])
				if views[partition] != 0 && views[partition] != view {
					t.Fatalf("n%d: view %d, and %d elsewhere", node, view, views[partition])
				}
				views[partition] = view
				return le.Uint64(route)
			})
		}
	})
}

// Iggy 0.10's Rust SDK keeps the replica IDs of its first roster, also when it binds its session again.
func TestSessionKeepsItsRoutesWhenForwardedNetworksChange(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		before, after []string
		replica       byte
	}{
		"to forwarded": {nil, []string{"127.0.0.0/8"}, 1},
		"to direct":    {[]string{"127.0.0.0/8"}, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				f.StartWithTopic(client.TopicConfig{Partitions: 3}, forwarding(tt.before...))
				first := f.LoginFrames012As(1, "rust-sdk")
				f.Stop(2)
				f.Start(2, fleet.Founder(2, 3), forwarding(tt.after...))
				f.Settle()
				c := f.BindFrames012(2, "rust-sdk", first)
				f.Stop(1)
				f.AwaitFailureDetection()
				expectSendAndCommit(t, c, func(partition uint32) uint64 {
					route := readRoute012(c, partition)
					if len(route) != 25 || route[24] != tt.replica {
						t.Fatalf("route %x, want replica %d, the client's only link", route, tt.replica)
					}
					return binary.LittleEndian.Uint64(route)
				})
			})
		})
	}
}

func TestHealthIgnoresNodesThatAClientDoesNotKnow(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		f.Grow(1)
		c := f.LoginFrames012As(1, "rust-sdk")
		readRoster012(c)
		f.Start(2, fleet.Joining(1))
		f.Start(3, fleet.Joining(1))
		for range 15 {
			c.Do(&wire.Ping{})
			time.Sleep(time.Second)
		}
		f.ExpectDiagnosis(0)
	})
}

func TestHealthNamesOnlyClientsWithoutALink(t *testing.T) {
	t.Parallel()
	lookUp := func(c *fleet.FrameClient, partition uint32) (route wire.Route, err error) {
		err = route.Decode(c.Do(&wire.GetPollRouting{PollMessages: *fleet.FramePoll(partition, true)}).Body)
		return route, err
	}
	for name, tt := range map[string]struct {
		start func(f *fleet.Fleet, onThird uint32) (step func())
		kinds []string
	}{
		"Iggy 0.9 without a link": {func(f *fleet.Fleet, onThird uint32) func() {
			c := f.LoginFrames011(1)
			return func() { _, _ = lookUp(c, onThird) }
		}, []string{"unreachable_address"}},
		"Iggy 0.9 with a link": {func(f *fleet.Fleet, onThird uint32) func() {
			c := f.LoginFrames011(1)
			route, err := lookUp(c, onThird)
			if err != nil || f.LoginFrames011(3).Do(&wire.AttachConsumerSession{Attachment: route.Session}).Status != 0 {
				f.T.Fatalf("no attachment: %v", err)
			}
			return func() { _, _ = lookUp(c, onThird) }
		}, nil},
		"Iggy 0.10 without a link": {func(f *fleet.Fleet, _ uint32) func() {
			c := f.LoginFrames012As(1, "rust-sdk")
			readRoster012(c)
			return func() { c.Do(&wire.Ping{}) }
		}, []string{"unreachable_address"}},
		"Iggy 0.10 that dials on demand": {func(f *fleet.Fleet, _ uint32) func() {
			c := f.LoginFrames012As(1, "go-sdk")
			readRoster012(c)
			return func() { c.Do(&wire.Ping{}) }
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
				step := tt.start(f, f.StartWithTopic(client.TopicConfig{Partitions: 3})[3][0])
				for range 10 {
					step()
					time.Sleep(time.Second)
				}
				f.ExpectDiagnosis(0, tt.kinds...)
			})
		})
	}
}
