package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// workload is an entry of the table workloads.
type workload struct {
	name string
	// run works until actor.pause returns false, and records what it sends and reads in the history. It calls actor.succeeded after each
	// success: every workload must succeed again once the cluster has recovered.
	run func(*actor)
	// unrouted workloads depend on forwarding, and do not run without it.
	unrouted bool
	// neverReads is set for clients that leave responses unread, and so may use up the memory for polls.
	neverReads bool
	// uncommitted is set for consumers with Kafka's isolation level read_uncommitted.
	uncommitted bool
	// throttled workloads have quotas, and run in a quarter of the plans.
	throttled bool
	// mirrored workloads use the mirror's topics, and may have to wait for their promotion.
	mirrored bool
	// queued workloads use the plan's queue.
	queued bool
	// restartable workloads may be killed. A successor continues with the same deliveries.
	restartable bool
	// transactional workloads run in half of the plans, because an open transaction excuses a late delivery of any message after it.
	transactional bool
	sometimes     []string // coverage conditions, which run reports with actor.saw
}

// workloads is the table of clients.
var workloads = []workload{
	{name: "producer", run: produce, restartable: true, sometimes: []string{"outcome unknown"}},
	{name: "unrouted producer", run: produceUnrouted, restartable: true, unrouted: true},
	{name: "consumer group", run: consumeInGroup, restartable: true, sometimes: []string{"redelivery", "member killed"}},
	{name: "scanner", run: scan},
	{name: "reader by time", run: readByTime, sometimes: []string{"with Kafka"}},
	{name: "sporadic probes", run: probeSporadically},
	{name: "unrouted probe", run: probeUnrouted, unrouted: true},
	{name: "pipeline", run: runPipeline},
	{name: "scheduled backups", run: backUpRegularly},
	{name: "topic churn", run: churnTopics},
	{name: "protocol 0.12", run: useProtocol012, unrouted: true, sometimes: []string{"send repeated", "sticky routes"}},
	{name: "protocol 0.11", run: useProtocol011, unrouted: true, sometimes: []string{"send repeated", "one request number"}},
	{name: httpWorkload, run: useHTTP, unrouted: true, sometimes: []string{"outcome unknown", "commit"}},
	{name: "inspector", run: inspect},
	{name: "misbehaving client", run: misbehave, neverReads: true},
	{name: "Kafka producer", run: produceWithKafka, restartable: true},
	{name: "minimal Kafka producer", run: produceInOneSequence},
	{name: "misbehaving Kafka client", run: misbehaveWithKafka, neverReads: true},
	{name: "Kafka probe", run: probeWithKafka, uncommitted: true},
	{name: "Kafka offsets", run: commitWithKafka},
	{name: "Kafka group", run: consumeWithKafka, restartable: true, uncommitted: true, sometimes: []string{"redelivery"}},
	{name: "KIP-848 group", run: consumeWithBothProtocols, restartable: true, uncommitted: true},
	{
		name: "mixed group", run: runMixedGroup,
		sometimes: []string{"crash", "revocation", "commit fenced", "classic member in a consumer group"},
	},
	{name: "stable group", run: runStableGroup, sometimes: []string{"coordinator interrupted"}},
	{name: "Kafka group admin", run: manageKafkaGroups, sometimes: []string{"deletion"}},
	{name: "tenants with ACLs", run: runTenants, sometimes: tenantConditions},

	{name: "throttled clients", run: runThrottledClients, throttled: true, uncommitted: true},
	{
		name: "greedy client", run: exceedQuota, throttled: true, unrouted: true,
		sometimes: []string{"delayed", "mutation refused", "mutation timed out"},
	},

	{name: "transactions v1", run: transactWithKafka(version1), transactional: true, restartable: true, sometimes: endings},
	{name: "transactions v2", run: transactWithKafka(version2), transactional: true, restartable: true, sometimes: endings},
	{
		name: "Kafka processor", run: processWithKafka, transactional: true, restartable: true,
		sometimes: []string{"redelivery", "aborted by a rebalance"},
	},
	{name: "Go transactions", run: transactWithGo, transactional: true, restartable: true, sometimes: []string{"zombie", "resolved"}},
	{name: "Go processor", run: processWithGo, transactional: true, restartable: true, sometimes: []string{"conflict"}},
	{name: "committed Kafka reader", run: readCommittedWithKafka, transactional: true},

	{name: "moving producer", run: moveProducer, mirrored: true},
	{name: "moving group", run: moveGroup, mirrored: true, sometimes: []string{"before the promotion"}},
	{name: movingQueue, run: moveQueue, mirrored: true, sometimes: []string{afterPromotion}},
	{name: returningGroup, run: returnGroup, mirrored: true, sometimes: []string{"went back", afterPromotion}},
	{name: "source transactions", run: transactAtSource, mirrored: true},
	{name: "source pipeline", run: runSourcePipeline, mirrored: true},
	{name: "source cleaner", run: cleanSource, mirrored: true},

	{name: jobProducer, run: produceJobs, queued: true},
	{
		name: "queue workers", run: workWithReceipts, queued: true, restartable: true,
		sometimes: []string{"renewal", "lock lost", "stale receipt"},
	},
	{name: "queue handler", run: workWithHandler, queued: true, restartable: true},
	{name: "share consumer", run: workWithKafka, queued: true, restartable: true},
}

var endings = []string{"timed out", "zombie", "second client", "old checkpoint"}

// probes run in every plan. They write to and read from every partition, and measure the stalls.
var probes = workload{name: probeName, run: probe}

const probeName = "probe"

// leaveUnread tells the model of a poll for up to limit bytes whose response nobody reads. Call closed when its connection ends.
func (a *actor) leaveUnread(n *node, limit int) (closed func()) {
	began, budget := a.now(), int(a.memory()*8/100) // the share of polls on a node with an object store
	return func() {
		a.history.LeftUnread(model.UnreadPoll{Node: n.name, Topic: a.topic.name, Span: a.since(began), Limit: limit, Budget: budget})
	}
}

func findWorkload(name string) *workload {
	all := allWorkloads()
	if i := slices.IndexFunc(all, func(w workload) bool { return w.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// actor is a goroutine of a workload.
type actor struct {
	*world
	ctx      context.Context // ends when the clients stop, or the workload is killed
	machine  *clientMachine
	received *deliveries
	row      *workload
	name     string
	rng      *rand.Rand
	topic    *topic
	busy     bool
	helpers  *sync.WaitGroup
	keys     map[model.Partition]string // that it currently writes
	retired  int                        // keys

	pauses    time.Duration // see linger
	nextPause model.Time
}

// clientMachine is where one workload runs.
type clientMachine struct {
	host         string
	parent       context.Context // of the workload's
	stop         context.CancelFunc
	faulty, dead atomic.Bool
}

func (w *world) startWorkloads(ctx context.Context) {
	w.startActor(ctx, &probes, probes.name, Workload{}, new(deliveries))
	if w.mirror != nil {
		w.startActor(ctx, &mirrorProbe, mirrorProbe.name, Workload{}, nil)
	}
	names := actorNames(w.plan.Workloads)
	for i, plan := range w.plan.Workloads {
		if row := findWorkload(plan.Row); !row.unrouted || !w.plan.Cluster.NoForwarding {
			w.startActor(ctx, row, names[i], plan, new(deliveries))
		}
	}
}

// actorNames numbers the workloads that repeat a row. The model tells producers and readers apart by name alone, so it would expect one
// order from two clients that share one.
func actorNames(plans []Workload) (names []string) {
	seen := map[string]int{}
	for _, plan := range plans {
		name := plan.Row
		seen[plan.Row]++
		if n := seen[plan.Row]; n > 1 {
			name = fmt.Sprint(name, " #", n)
		}
		names = append(names, name)
	}
	return names
}

func (w *world) startActor(parent context.Context, row *workload, name string, plan Workload, received *deliveries) {
	ctx, stop := context.WithCancel(parent)
	a := &actor{
		world: w, ctx: ctx, row: row, name: name, rng: w.newRand(uint64(plan.Seed)), topic: w.topicAt(plan.Topic, row.mirrored),
		busy: plan.Busy, helpers: new(sync.WaitGroup), keys: map[model.Partition]string{}, received: received, pauses: plan.Pauses.duration(),
		machine: &clientMachine{host: fmt.Sprint(clientNetwork, 1+w.clientHosts.Add(1)), parent: parent, stop: stop},
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress[a] = 0
	w.clients.Go(func() {
		defer stop()
		row.run(a)
	})
}

// dial connects from the workload's machine.
func (a *actor) dial(ctx context.Context, to string) (net.Conn, error) {
	conn, err := a.dialer(a.machine.host)(ctx, to)
	if err == nil && a.machine.dead.Load() {
		return nil, errors.Join(syscall.ENETDOWN, conn.Close())
	}
	return conn, err
}

// fork runs work on another goroutine of the same workload. Wait for it with a.helpers.
func (a *actor) fork(name string, work func(*actor)) {
	helper := *a
	helper.name, helper.rng, helper.keys = a.name+" "+name, a.newRand(a.rng.Uint64()), map[model.Partition]string{}
	a.helpers.Go(func() { work(&helper) })
}

// pause waits for a random time of about mean. It returns false when the workload is to end.
func (a *actor) pause(mean time.Duration) bool {
	a.linger(a.ctx)
	if a.waiting.Load() {
		mean = max(mean, 2*time.Second)
	} else if a.busy {
		mean /= 5
	}
	return sleep(a.ctx, upTo(a.rng, 2*mean))
}

func (a *actor) saw(condition string) { a.rec.saw(a.row.name + ": " + condition) }

// try makes a call that may fail, but must return by its deadline.
func (a *actor) try(what string, f func(context.Context) error) error {
	return a.call(a.ctx, a.name, what, f)
}

func (a *actor) newSend(p model.Partition, timed bool) *model.Send {
	return a.recordSend(model.Send{Partition: p, Timed: timed})
}

// recordSend records the start of a send. In a compacted topic, each key gets a few values and half of them a tombstone.
func (a *actor) recordSend(s model.Send) *model.Send {
	p := s.Partition
	if s.Producer = a.name; a.world.topic(p.Topic).Cleanup == model.Compacted {
		if a.keys[p] == "" || oneIn(a.rng, 4) {
			a.keys[p], a.retired = fmt.Sprint(a.name, "/", a.retired), a.retired+1
		} else {
			s.Tombstone = oneIn(a.rng, 3)
		}
		if s.Key = a.keys[p]; s.Tombstone {
			delete(a.keys, p)
		}
	}
	sent := a.history.Send(s)
	a.history.Grow(p.Topic, len(a.world.topic(p.Topic).payload(sent.ID)))
	return sent
}

// deliveries turns what the members of a consumer group receive into reads. A message may come again, but none may be skipped.
type deliveries struct {
	mu   sync.Mutex
	next map[model.Partition]uint64
	last map[model.Partition]*model.Record // before next; only of Kafka's consumers
}

// recordKafka is record for franz-go, which fetches by name and so keeps its position if it is busy during a recreation.
func (d *deliveries) recordKafka(a *actor, p model.Partition, m model.Record) {
	d.record(a, p, m)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last == nil {
		d.last = map[model.Partition]*model.Record{}
	}
	if d.next[p] == m.Offset+1 {
		d.last[p] = &m
	}
}

func (d *deliveries) record(a *actor, p model.Partition, m model.Record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.next == nil {
		d.next = map[model.Partition]uint64{}
	}
	if m.Offset < d.next[p] {
		a.saw("redelivery")
	}
	a.history.Read(model.Read{
		Reader: a.name, Partition: p, Span: a.since(a.now()), From: min(d.next[p], m.Offset), Records: []model.Record{m},
		Checks: model.NoSilentLoss, Uncommitted: a.row.uncommitted, Previous: d.last[p],
	})
	d.next[p] = max(d.next[p], m.Offset+1)
	a.wasServed(p, delivery)
}
