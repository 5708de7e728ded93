package whippettest_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// detours counts the events that delay a client's sends.
type detours struct{ refusals, moves atomic.Int64 }

var (
	_ client.HookRefusal     = (*detours)(nil)
	_ client.HookSessionMove = (*detours)(nil)
)

func (d *detours) OnRefusal(string, uint32) { d.refusals.Add(1) }
func (d *detours) OnSessionMove(string)     { d.moves.Add(1) }

// A producer alternates between partitions whose primaries are on different nodes. Either the client routes, or its node forwards.
func TestSendsToSplitPrimariesMeetNoRefusalAndMoveNoSession(t *testing.T) {
	t.Parallel()
	for name, routing := range map[string]bool{"routed": true, "forwarded": false} {
		t.Run(name, func(t *testing.T) { virtual(t, func(t *testing.T) { checkSplitPrimaries(t, routing) }) })
	}
}

func checkSplitPrimaries(t *testing.T, routing bool) {
	const partitions, rounds = 3, 5
	cluster := whippettest.StartCluster(t, partitions, whippettest.WithConfig(func(c *server.Config) { c.Cluster.Forwarding = !routing }))
	cluster.CreateTopic("orders", partitions)
	for p, n := range cluster.Nodes() {
		cluster.MoveLeader("orders", p, n)
	}
	ctx, seen := patient(t), new(detours)
	c := connectGo(t, cluster.ConnectionString(), client.WithDialer(cluster), client.WithRouting(routing), client.WithHooks(seen))
	before, err := c.Session(ctx)
	must(t, err)

	var sent [partitions][]string
	began := time.Now()
	for i := range uint32(partitions * rounds) {
		p, value := i%partitions, fmt.Sprint("order ", i)
		_, err := c.Send(ctx, "kafka", "orders", wire.PartitionID(p), client.Message{Payload: []byte(value)})
		must(t, err)
		sent[p] = append(sent[p], value)
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("the sends took %v of virtual time", took)
	}
	if refusals, moves := seen.refusals.Load(), seen.moves.Load(); refusals != 0 || moves != 0 {
		t.Errorf("%d refusals and %d session moves, want none", refusals, moves)
	}
	after, err := c.Session(ctx)
	must(t, err)
	if after.Address != before.Address || after.ClientID != before.ClientID || after.Session != before.Session {
		t.Errorf("the session changed from %+v to %+v", before, after)
	}

	for p, n := range cluster.Nodes() {
		polled, err := c.Poll(ctx, client.PollRequest{Stream: "kafka", Topic: "orders", Partition: uint32(p), Strategy: wire.FromFirst()})
		must(t, err)
		var got []string
		for m := range polled.Messages() {
			got = append(got, string(m.Payload))
		}
		if leader := cluster.Leader("orders", p); leader != n || !slices.Equal(got, sent[p]) {
			t.Errorf("partition %d has %q on %v, want %q on %v", p, got, leader, sent[p], n)
		}
	}
}
