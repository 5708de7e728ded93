package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const newProtocol = "group.protocol=consumer"

// awaitType waits until the group is stable and has the given type. A client that falls back to the classic protocol fails here.
func (g *groupRun) awaitType(t *testing.T, want string) {
	t.Helper()
	eventually(t, "a stable group of type "+want, func(ctx context.Context) error {
		resp, err := (&kmsg.ListGroupsRequest{TypesFilter: []string{want}, StatesFilter: []string{"Stable"}}).RequestWith(ctx, g.client)
		if err != nil || len(resp.Groups) != 1 {
			return errors.Join(err, errors.New("it is not listed"))
		}
		return nil
	})
}

// keepsPartitions runs a step, after which the group must be balanced again without any running member having given up a partition.
func (g *groupRun) keepsPartitions(t *testing.T, step func()) {
	t.Helper()
	start := time.Now()
	step()
	g.awaitBalance(t)
	if n := g.revocations(t, start); n > 0 {
		t.Errorf("%d partitions were revoked", n)
	}
}

// One group has two members of each library, which subscribe with a regular expression.
func TestConsumerGroupFaults(t *testing.T) {
	g := startGroupRun(t)
	g.startMember(t, memberPrograms[0], newProtocol)
	g.awaitBalance(t)
	for _, program := range slices.Concat(memberPrograms[1:], memberPrograms) {
		start := time.Now()
		g.startMember(t, program, newProtocol)
		g.awaitBalance(t)
		if got, share := g.revocations(t, start), len(g.ends)/len(g.members); got != share {
			t.Errorf("%d partitions were revoked for a new member that needs %d", got, share)
		}
	}
	g.awaitType(t, "consumer")
	g.awaitCommitted(t, memberGroup, "orders-a")
	g.testGroupTool(t)

	t.Log("killing the coordinator, twice")
	_, before := g.events(t)
	for range 2 {
		broker := g.coordinator(t, memberGroup)
		g.nodes[broker].Kill()
		g.sendAndAwaitReads(t)
		g.awaitCommitted(t, memberGroup, "orders-a")
		g.restart(t, broker)
		g.awaitType(t, "consumer")
	}
	if _, after := g.events(t); len(after) != len(before) {
		t.Errorf("the failovers changed owners: %v", after[len(before):])
	}

	t.Log("creating a topic that matches")
	g.keepsPartitions(t, func() { g.addTopic(t, "orders-b", 6) })
	g.expectNoDuplicates(t)

	t.Log("killing a member of each library, and the coordinator")
	g.keepsPartitions(t, func() {
		for _, m := range g.members[:3] {
			m.end(t, syscall.SIGKILL)
		}
		g.nodes[g.coordinator(t, memberGroup)].Kill()
		// franz-go 1.22.6 looks for a new coordinator only when it commits. An idle member is removed from the group, also on Kafka.
		g.sendAndAwaitReads(t)
	})
	g.awaitCommitted(t, memberGroup, "orders-a")
	g.awaitCommitted(t, memberGroup, "orders-b")
}

// testGroupTool needs six members, which have committed all records.
func (g *groupRun) testGroupTool(t *testing.T) {
	const tool = "consumer.group.ConsumerGroupCommand "
	describe := tool + "--describe --group " + memberGroup
	end := g.ends[topicPartition{"orders-a", 11}]
	expect(t, g.tool(t, "", tool+"--list --type consumer --state stable"), `members\s+Consumer\s+Stable`)
	expect(t, g.tool(t, "", describe), fmt.Sprintf(`members\s+orders-a\s+11\s+%d\s+%[1]d\s+0\s+\S+\s+/127.0.0.1`, end))
	expect(t, g.tool(t, "", describe+" --state"), `members\s.*\suniform\s+Stable\s+6\b`)
	expect(t, g.tool(t, "", describe+" --members --verbose"), `rdkafka\s+2\s+\d+\s+orders-a:\d+,\d+\s+\d+\s+orders-a:\d+,\d+`)
}

// A static member restarts without a rebalance. The group uses the range assignor.
func TestConsumerGroupStaticMembers(t *testing.T) {
	g := startGroupRun(t)
	start := func(program memberProgram) {
		g.startMember(t, program, newProtocol, "group.remote.assignor=range", "group.instance.id="+program.name)
	}
	for _, program := range memberPrograms {
		start(program)
	}
	g.awaitBalance(t)
	g.awaitType(t, "consumer")
	for i, program := range memberPrograms {
		g.keepsPartitions(t, func() {
			g.members[i].end(t, syscall.SIGTERM)
			start(program)
		})
	}
	owners := g.awaitBalance(t)
	for p := range int32(12) { // the libraries' names, in order, are franz-go, java and librdkafka
		if got, want := owners[topicPartition{"orders-a", p}], g.members[[]int{3, 5, 4}[p/4]].name; got != want {
			t.Errorf("partition %d belongs to %s, want %s", p, got, want)
		}
	}
	g.expectNoDuplicates(t)
}

// The members of a classic group, with their library's default assignor, restart one by one with the new protocol, and then back.
func TestConsumerGroupRollingChange(t *testing.T) {
	for _, program := range memberPrograms {
		t.Run(program.name, func(t *testing.T) {
			const size = 3
			g := startGroupRun(t)
			for range size {
				g.startMember(t, program, "group.protocol=classic")
			}
			g.awaitBalance(t)
			g.awaitType(t, "classic")
			for _, protocol := range []string{"consumer", "classic"} {
				for i, m := range g.members[len(g.members)-size:] {
					m.end(t, syscall.SIGTERM)
					g.startMember(t, program, "group.protocol="+protocol)
					g.awaitBalance(t)
					if i > 0 {
						continue
					}
					g.awaitType(t, "consumer")
					broker := g.coordinator(t, memberGroup) // of a mixed group
					g.nodes[broker].Kill()
					g.awaitBalance(t)
					g.awaitCommitted(t, memberGroup, "orders-a")
					g.restart(t, broker)
				}
				g.awaitType(t, protocol)
			}
			g.awaitCommitted(t, memberGroup, "orders-a")
			g.expectNoDuplicates(t)
		})
	}
}

// The copiers of TestTransactionFaults, as dynamic members with the new protocol. A successor waits until the killed member's session ends.
func TestConsumerGroupTransactions(t *testing.T) {
	for _, c := range faultCopiers {
		t.Run(c.name, func(t *testing.T) {
			p := startPipeline(t, startWhippet(t, 3))
			command := slices.Concat(c.program(t), []string{p.brokers, "consumer"})
			p.runFaults(t, func() []string { return command })
			(&groupRun{cluster: p.cluster}).awaitType(t, "consumer")
			p.verify(t)
		})
	}
}
