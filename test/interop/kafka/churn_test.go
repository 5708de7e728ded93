package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// busyMember pauses for longer than the heartbeat interval of either protocol. The library's own thread then learns of one or more
// rebalances before the application handles the first.
const busyMember = "pause.ms=6000"

// Busy members of librdkafka and Java share a group through rolling restarts. No restart waits for the rebalance of the previous one.
// awaitBalance fails if a partition stays without an owner who reads it, has ever had two, or was taken from a running member.
func TestConsumerGroupChurn(t *testing.T) {
	const classic, strategy = "group.protocol=classic", "partition.assignment.strategy="
	for _, tc := range []struct {
		name, groupType  string
		librdkafka, java []string
	}{
		{"eager", "classic", []string{classic}, []string{classic}},
		{"cooperative", "classic", []string{classic, strategy + "cooperative-sticky"},
			[]string{classic, strategy + "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"}},
		{"consumer", "consumer", []string{newProtocol}, []string{newProtocol}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			g := startGroupRun(t)
			stopWriting := g.writeSteadily(t, "orders-a", int32(len(g.ends)))
			defer stopWriting()
			programs := []memberProgram{memberPrograms[1], memberPrograms[2], memberPrograms[1], memberPrograms[2]}
			settings := map[string][]string{"librdkafka": tc.librdkafka, "java": tc.java}
			start := func(program memberProgram) {
				m := g.startMember(t, program, append(settings[program.name], busyMember)...)
				m.interpret = clientQuirks[program.name+" "+tc.name]
			}
			restartMembers := func(between func(i int)) {
				for i, m := range g.members[len(g.members)-len(programs):] {
					m.end(t, syscall.SIGTERM)
					start(programs[i])
					between(i)
				}
				g.awaitBalance(t)
			}
			for _, program := range programs {
				start(program)
			}
			g.awaitBalance(t)

			t.Log("restarting the members")
			restartMembers(func(int) {})

			t.Log("restarting the nodes")
			for broker := range g.nodes {
				g.restartGracefully(t, broker)
			}
			g.awaitBalance(t)

			t.Log("restarting both")
			restartMembers(func(i int) { g.restartGracefully(t, i%len(g.nodes)) })
			g.awaitType(t, tc.groupType)
			stopWriting()
			g.awaitCommitted(t, memberGroup, "orders-a")
		})
	}
}

// clientQuirks has the callbacks that a library makes whatever the broker does, by library and protocol.
var clientQuirks = map[string]func(*groupMember) []memberEvent{
	"java cooperative": withLossAtCloseAsRevocation, "librdkafka consumer": withoutUnreadAssignments,
}

// withLossAtCloseAsRevocation is for the Java client, which calls its partitions lost if it is closed during a rebalance.
func withLossAtCloseAsRevocation(m *groupMember) []memberEvent {
	events := slices.Clone(m.printed)
	for i, e := range events {
		if e.kind == "lost" && !m.signalled.IsZero() && e.value >= m.signalled.UnixMicro() {
			events[i].kind = "revoked"
		}
	}
	return events
}

// withoutUnreadAssignments is for librdkafka. After a reconnect it reports the partitions of a queued callback as not owned, so they can
// move on. The callback still runs, and the revocation follows before any record. It does the same on Apache Kafka 4.4.
func withoutUnreadAssignments(m *groupMember) (events []memberEvent) {
	readNext := map[topicPartition]bool{}
	for _, e := range slices.Backward(m.printed) {
		if e.kind != "assigned" || readNext[e.topicPartition] {
			events = append(events, e)
		}
		readNext[e.topicPartition] = e.kind == "read"
	}
	slices.Reverse(events)
	return events
}

func TestClientQuirksHideNoSecondConsumer(t *testing.T) {
	for _, tc := range []struct {
		quirk string
		kinds []string // one per µs; the member is signalled at 2
		valid bool
	}{
		{"librdkafka consumer", []string{"assigned", "revoked"}, true},
		{"librdkafka consumer", []string{"assigned", "read", "revoked"}, false},
		{"java cooperative", []string{"read", "read", "lost"}, true},
		{"java cooperative", []string{"read", "lost"}, false},
	} {
		m := &groupMember{signalled: time.UnixMicro(2)}
		for i, kind := range tc.kinds {
			m.printed = append(m.printed, memberEvent{member: "b", kind: kind, value: int64(i)})
		}
		events := append([]memberEvent{{member: "a", kind: "assigned"}}, clientQuirks[tc.quirk](m)...)
		if _, err := replayOwners(events); (err == nil) != tc.valid {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

// writeSteadily sends a record to each partition every second, so that any owner has something to read. stop may be repeated.
func (c *cluster) writeSteadily(t *testing.T, topic string, partitions int32) (stop func()) {
	writer := c.open(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for clock.Sleep(ctx, time.Second) {
			for p := range partitions {
				writer.TryProduce(ctx, &kgo.Record{Topic: topic, Partition: p}, nil)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// restartGracefully is one step of a rolling restart.
func (c *cluster) restartGracefully(t *testing.T, broker int) {
	t.Helper()
	process := c.nodes[broker].Process()
	check(t, process.Signal(syscall.SIGTERM))
	check(t, awaitExit(t, process))
	c.restart(t, int32(broker))
	eventually(t, fmt.Sprint("a healthy cluster after the restart of broker ", broker), func(ctx context.Context) error {
		_, err := try(ctx, "", c.cli("cluster", "health")...)
		return err
	})
}
