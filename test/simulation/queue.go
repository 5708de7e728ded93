package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	queueName = "jobs"
	queueLock = 4 * time.Second
	// These workloads need the queue, but receive none of its jobs.
	jobProducer, queueProbe, remindersWorkload = "job producer", "queue probe", "reminders"
	// queueOwner creates the queue, so dead letters are sent with this user's permissions.
	queueOwner = "dispatcher"
	// queueAnchor is a second topic of the queue, without partitions, in the plans that delete the queue from the first. It keeps the
	// settings for the worker that subscribes next.
	queueAnchor = "anchor"
	// queueStream selects the random numbers of queues, so that they leave the rest of a seed's plan as it is.
	queueStream = 0x7175657567eb
)

// queueRows is the table of what operators do to the queue.
var queueRows = []row{
	{name: "reset queue", weight: 1, run: resetQueue},
	{name: "delete queue", weight: 1, run: deleteQueue},
	{name: "forbid dead letters", weight: 2, run: forbidDeadLetters},
}

func isQueueRow(name string) bool {
	return slices.ContainsFunc(queueRows, func(r row) bool { return r.name == name })
}

// addQueue adds a queue with its workloads and steps to a third of the plans.
func addQueue(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, queueStream))
	if !oneIn(rng, 3) {
		return
	}
	p.Queue = &Queue{Ordered: oneIn(rng, 2), DeadLetters: oneIn(rng, 2), HoldRetention: oneIn(rng, 2), MaxLocks: pick(rng, 0, 0, 12)}
	for _, w := range workloads {
		if w.queued && !oneIn(rng, 4) {
			p.Workloads = append(p.Workloads, Workload{Row: w.name, Seed: rng.Uint32()})
		}
	}
	add := func(r row) *Step {
		s := generateStep(rng, p, r, nil)
		s.Topic, s.Target, s.Trigger, s.Stays, s.PeersDown = 0, Primary, nil, false, 0
		p.Steps = append(p.Steps, s)
		return &p.Steps[len(p.Steps)-1]
	}
	for _, r := range queueRows {
		if rng.IntN(6) < r.weight {
			add(r)
		}
	}
	for range rng.IntN(4) { // short failovers, which end before the locks do
		if r := findRow(pick(rng, "kill", "isolation", "transfer leader")); r.needs == nil || r.needs(p.Cluster) {
			add(*r).Lasts = Millis(rng.IntN(2000))
		}
	}
}

// isWorker reports whether a workload may receive jobs.
func isWorker(w Workload) bool {
	return findWorkload(w.Row).queued && !slices.Contains([]string{jobProducer, remindersWorkload, queueProbe}, w.Row)
}

func (q *Queue) maxDeliveries() int {
	if q.DeadLetters {
		return 3
	}
	return 1000
}

// declareQueue tells the model about the queue. Its dead-letter topic suffers the same faults as the plan's topics.
func (w *world) declareQueue() {
	q := model.Queue{Lock: queueLock, MaxDeliveries: w.plan.Queue.maxDeliveries(), Ordered: w.plan.Queue.Ordered}
	q.NoWorkers = !slices.ContainsFunc(w.plan.Workloads, isWorker)
	if w.plan.Queue.DeadLetters {
		t := newTopic(len(w.topics), Topic{Partitions: 1, Persisted: true})
		w.history.AddTopic(t.name, t.Cleanup)
		w.deadLetterTopics, q.DeadLetters = []*topic{t}, t.partition(0)
	}
	w.history.AddQueue(q)
}

func (w *world) setUpQueue() {
	plan := w.plan.Queue
	config := client.QueueConfig{
		LockDuration: queueLock, MaxDeliveries: plan.maxDeliveries(), Backoff: 100 * time.Millisecond, MaxBackoff: time.Second,
		OrderByKey: plan.Ordered, AllowDelays: plan.Delays,
		Configs: map[string]string{
			wire.QueueHoldRetention: fmt.Sprint(plan.HoldRetention), wire.QueueMaxLocks: fmt.Sprint(cmp.Or(plan.MaxLocks, 2000)),
		},
	}
	for _, t := range w.deadLetterTopics {
		w.create(t)
		config.DeadLetterTopic = t.kafkaName()
	}
	w.insist("create the queue", func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateUser(ctx, wire.CreateUser{
			Username: queueOwner, Password: rootPassword, Status: wire.UserActive, Permissions: wire.RootPermissions(),
		})
		first := w.topics[0].name
		if slices.ContainsFunc(w.plan.Steps, func(s Step) bool { return s.Row == "delete queue" }) {
			first = queueAnchor
			_, topicErr := c.CreateTopic(ctx, stream, queueAnchor, client.TopicConfig{Partitions: 1})
			err = cmp.Or(err, topicErr, c.DeletePartitions(ctx, stream, queueAnchor, 1))
		}
		if err != nil {
			return err
		}
		owner := w.newClientWith(nil, client.WithCredentials(queueOwner, rootPassword))
		defer w.closeClient(owner)
		return cmp.Or(owner.Connect(ctx), owner.EnsureQueue(ctx, stream, first, queueName, config), w.subscribeQueue(ctx, owner))
	})
}

func (w *world) subscribeQueue(ctx context.Context, c *client.Client) error {
	return c.EnsureQueue(ctx, stream, w.topics[0].name, queueName, client.QueueConfig{})
}

func resetQueue(s *step) bool {
	at := wire.QueuePosition{To: wire.QueueToEarliest}
	if oneIn(s.rng, 2) {
		at.Partition = wire.SomePartition(s.partition)
	}
	s.history.Reset(model.QueueProgress)
	return nil == s.operate("reset the queue", func(ctx context.Context, c *client.Client) error {
		return c.ResetQueue(ctx, stream, s.topics[0].name, queueName, at)
	})
}

// deleteQueue leaves it to the workers to subscribe again.
func deleteQueue(s *step) bool {
	s.history.Reset(model.QueueProgress)
	return nil == s.operate("delete the queue", func(ctx context.Context, c *client.Client) error {
		return c.DeleteQueue(ctx, stream, s.topics[0].name, queueName)
	})
}

func permitQueueOwner(p *wire.Permissions) func(context.Context, *client.Client) error {
	return func(ctx context.Context, c *client.Client) error { return c.UpdatePermissions(ctx, queueOwner, p) }
}

func forbidDeadLetters(s *step) bool {
	if !s.plan.Queue.DeadLetters {
		return false
	}
	err := s.operate("forbid dead letters", permitQueueOwner(nil))
	s.last()
	return s.insist("allow dead letters", permitQueueOwner(wire.RootPermissions())) && err == nil
}

// recordQueueStatus tells the model where the queue starts. asOf is nil for the present.
func (w *world) recordQueueStatus(ctx context.Context, c *client.Client, reporter string, asOf *model.Span) (*wire.QueueStatus, error) {
	began, t := w.now(), w.topics[0]
	status, err := c.QueueStatus(ctx, stream, t.name, queueName)
	if err != nil {
		return nil, err
	}
	if status.Configs[wire.QueueMaxDeliveries] != fmt.Sprint(w.plan.Queue.maxDeliveries()) ||
		cmp.Or(status.Configs[wire.QueueAllowDelays], "false") != fmt.Sprint(w.plan.Queue.Delays) { // an older version lacks the config
		w.fail(model.NoLostJob, "%s: the queue has lost its settings: %v", reporter, status.Configs)
	}
	span := *cmp.Or(asOf, new(w.since(began)))
	for _, p := range status.Partitions {
		w.history.QueueStart(model.QueueStart{Reporter: reporter, Partition: t.partition(p.ID), Span: span, Offset: p.Start})
	}
	return status, nil
}

// verifyRestoredQueue checks that a backup's queue has passed no message that was unfinished.
func (w *world) verifyRestoredQueue(c *client.Client, taken model.Span) {
	_, err := w.recordQueueStatus(w.ctx, c, "the restored backup", &taken)
	mayBeDeleted := !w.history.KeepsOffsets(w.topics[0].name) || !w.history.KeepsOffsets(model.QueueProgress.Topic)
	if err != nil && (!mayBeDeleted || !errors.Is(err, client.ErrNotFound)) {
		w.fail(model.Backups, "the queue of the backup of %v: %v", taken.From, err)
	}
	if err == nil && w.plan.Queue.Delays {
		w.verifyRestoredSchedule(c, taken)
	}
}
