package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const movingTopic = "orders-moving"

// application is a library's producer, and a group for each group protocol. All applications share a topic and a history, in which the
// codec identifies the producer.
type application struct {
	library
	member    memberProgram
	producer  *workloadRun
	stopInput func()
	groups    map[string]*groupRun // by protocol
}

func produceOnly(l library, codec string) library {
	program := func(t *testing.T) []string { return append(l.program(t), "--produce-only") }
	return library{name: l.name, codecs: []string{codec}, program: program}
}

// startProducer sends 50 records per second.
func (a *application) startProducer(t *testing.T, c *cluster, h *history) {
	feeding, stop := context.WithCancel(t.Context())
	a.producer, a.stopInput = c.startWorkloadOn(t, a.library, movingTopic, h), stop
	tick := time.Tick(20 * time.Millisecond)
	go a.producer.feed(a.codecs, func(int) bool { <-tick; return feeding.Err() == nil })
}

func (a *application) stopProducer(t *testing.T) {
	t.Helper()
	a.stopInput()
	a.producer.awaitEnd(t)
}

func (a *application) startMembers(t *testing.T, c *cluster) {
	for protocol, g := range a.groups {
		name := a.name + "-" + protocol
		g.cluster = c
		g.startMember(t, memberProgram{name, a.member.command}, "group.id="+name, "group.protocol="+protocol)
	}
}

// awaitWrites waits until each partition has acknowledged a new record.
func (a *application) awaitWrites(t *testing.T) {
	t.Helper()
	sent, _ := a.producer.history.progress()
	eventually(t, "the producer of "+a.name, func(context.Context) error {
		a.producer.failIfEnded(t)
		if n := a.producer.history.ackedSince(a.codecs[0], sent); n < partitions {
			return fmt.Errorf("%d partitions have acknowledged", n)
		}
		return nil
	})
}

// awaitReads waits until the groups have read all that a cluster has now. Each must have read every offset once and in order, first with
// its member at the source and then with the one at Whippet.
func (a *application) awaitReads(t *testing.T, c *cluster) {
	t.Helper()
	var ends kadm.ListedOffsets
	eventually(t, "the ends", func(ctx context.Context) (err error) {
		ends, err = c.admin.ListEndOffsets(ctx, movingTopic)
		return errors.Join(err, ends.Error())
	})
	for protocol, g := range a.groups {
		eventually(t, "the group "+a.name+"-"+protocol, func(context.Context) error {
			reads, changes := g.events(t)
			rewinds := a.allowedRewinds(protocol, changes)
			var next [partitions]int64
			for _, e := range reads {
				if e.value < next[e.partition] && rewinds[e.partition] > 0 {
					rewinds[e.partition]--
					next[e.partition] = e.value
				}
				if e.value != next[e.partition] {
					t.Fatalf("%s read offset %d of partition %d, want %d", e.member, e.value, e.partition, next[e.partition])
				}
				next[e.partition]++
			}
			for partition, end := range ends[movingTopic] {
				if next[partition] < end.Offset {
					return fmt.Errorf("partition %d is at %d of %d", partition, next[partition], end.Offset)
				}
			}
			return nil
		})
	}
}

// allowedRewinds returns how often a group may return to its committed offset in each partition. With the classic protocol, franz-go gives
// up its partitions without a commit when a heartbeat cannot connect to the coordinator.
func (a *application) allowedRewinds(protocol string, changes []memberEvent) (rewinds [partitions]int) {
	for _, e := range changes {
		if e.kind == "lost" && a.name == franzGo.name && protocol == "classic" {
			rewinds[e.partition]++
		}
	}
	return rewinds
}

// A node is killed while each application moves, and one is down during the promotion.
func testClientsMove(t *testing.T, p *clusterPair) {
	m, h := &mirror{p, movingTopic}, newHistory()
	applications := []*application{
		{library: library{name: franzGo.name, codecs: []string{"snappy"}, workload: franzProducers}, member: memberPrograms[0]},
		{library: produceOnly(librdkafka, "lz4"), member: memberPrograms[1]},
		{library: produceOnly(javaClient, "zstd"), member: memberPrograms[2]},
	}
	awaitProgress := func(step string, c *cluster) {
		t.Helper()
		start := time.Now()
		for _, a := range applications {
			a.awaitWrites(t)
			a.awaitReads(t, c)
		}
		t.Logf("%s: all clients had advanced after %v", step, time.Since(start).Round(100*time.Millisecond))
	}
	killLeader := func() int32 {
		broker := p.to.leader(t, movingTopic)
		p.to.nodes[broker].Kill()
		return broker
	}
	p.from.createTopic(t, movingTopic, partitions)
	for _, a := range applications {
		a.groups = map[string]*groupRun{"classic": {}, "consumer": {}}
		a.startProducer(t, p.from.cluster, h)
		a.startMembers(t, p.from.cluster)
	}
	awaitProgress("start", p.from.cluster)
	m.create(t, "--forward")
	m.run(t, "status", "--wait")

	for _, a := range applications {
		a.startMembers(t, p.to) // they wait for the members at the source to leave
		a.stopProducer(t)
		a.startProducer(t, p.to, h)
		awaitProgress(a.name+"'s producer has moved", p.from.cluster)
		expect(t, m.refusal(t, "promote"), "group")
		for _, g := range a.groups {
			g.members[0].end(t, syscall.SIGTERM)
		}
		broker := killLeader()
		awaitProgress(a.name+"'s groups have moved", p.from.cluster)
		p.to.restart(t, broker)
	}
	awaitProgress("restart", p.from.cluster)
	broker := killLeader()
	t.Log(m.run(t, "promote", "--wait"))
	atSource := p.from.workloadLog(t, movingTopic)
	awaitProgress("promotion", p.to)
	p.to.restart(t, broker)

	for _, a := range applications {
		a.stopProducer(t)
	}
	for _, a := range applications {
		a.awaitReads(t, p.to)
	}
	log := p.to.workloadLog(t, movingTopic)
	h.read = slices.Concat(atSource, log) // so each record of the source must be in the log, at its offset
	check(t, h.verify(log))
	if now := len(p.from.records(t, movingTopic)); now != len(atSource) || now >= len(log) {
		t.Errorf("the source had %d records at the promotion, and has %d of %d now", len(atSource), now, len(log))
	}
	t.Logf("%d records, %d of them before the promotion", len(log), len(atSource))
}

// The instance at the source is killed in a transaction. Its successor starts before the promotion, with an empty state directory.
func testStreamsMove(t *testing.T, clusters *clusterPair) {
	m, counter := &mirror{clusters, pipelineGroup}, ownJava(t, "kafka", "StreamsCounter")
	p := startPipeline(t, m.from.cluster)
	command := func() []string { return slices.Concat(counter, []string{p.brokers, t.TempDir()}) }
	p.feed(t)
	p.start(t, command())
	m.create(t, "--forward", "--topics", "input|output|"+pipelineGroup+"-.*")
	m.run(t, "status", "--wait")
	p.awaitOutputs(t)
	p.pauseInTransaction(t)
	check(t, p.program.Kill())

	p.stopInput()
	check(t, p.writer.Flush(deadline(t)))
	p.attach(t, m.to)
	p.feed(t)
	p.program = launch(t, "moved", command()...)
	eventually(t, "a refused transactional write", func(context.Context) error {
		failIfEnded(t, p.program)
		if !strings.Contains(readLog(t, "moved"), "NOT_ENOUGH_REPLICAS") {
			return errors.New("the instance has logged none")
		}
		return nil
	})
	t.Log(m.run(t, "promote", "--wait"))
	p.awaitOutputs(t)

	t.Log("restoring from a changelog with records of both clusters")
	p.pauseInTransaction(t)
	check(t, p.program.Kill())
	p.start(t, command())
	p.verify(t)
}
