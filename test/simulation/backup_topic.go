package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

var topicRestoreRow = row{name: "restore topic", run: restoreTopic, sometimes: []string{"deleted", "continued", "checked"}}

// destructiveRows has the names of the rows that destroy copies. It is filled in init, because the table of rows refers to its reader.
var destructiveRows = map[string]bool{}

func init() {
	for _, r := range allRows() {
		destructiveRows[r.name] = r.damages || r.exceeds
	}
}

// addTopicRestore has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addTopicRestore(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x726573))
	if oneIn(rng, 5) {
		p.Steps = append(p.Steps, generateStep(rng, p, topicRestoreRow, nil))
	}
}

// topicRestore is an operator who brings back a topic under another name, since its producers have the old one again.
type topicRestore struct {
	*step
	vault   *backup.Vault
	options backup.TopicOptions
}

// restoreTopic takes a backup, deletes the topic if the plan permits that, and restores it while the target is killed. The copy must have
// what the topic had at the time of the backup.
func restoreTopic(s *step) bool {
	r := &topicRestore{step: s, vault: newVault(), options: backup.TopicOptions{
		Topic: s.topic.stream + "/" + s.topic.name, As: fmt.Sprint("restored-", s.Seed), Force: true,
		Rate: pick[uint64](s.rng, 0, 200<<10),
		// The model knows neither when the copy's messages expire, nor its tombstones.
		Configs: wire.Options{}.Set("retention.ms", wire.StringValue("-1")).Set("delete.retention.ms", wire.StringValue("86400000")).
			Set(wire.OptMaxTopicSize, wire.Uint64Value(wire.Unlimited)),
	}}
	began := s.now()
	if s.topic.stream != stream || s.operate("back up", r.backUp) != nil {
		return false
	}
	taken := s.since(began)
	if recreateTopic(s) {
		s.saw("deleted")
	}
	defer s.insist("delete the restored topic", r.deleteCopy)
	if s.mayLoseReplicas() { // the model excuses losses only in the plan's topics
		return s.operate("restore a topic", r.restoreDespiteKill) == nil
	}
	if s.operate("restore a topic", r.restoreDespiteKill) != nil && !s.insist("continue the restore", r.restore) {
		return false
	}
	return s.insist("read the restored topic", func(ctx context.Context, c *client.Client) error { return r.readCopy(ctx, c, taken) })
}

// mayLoseReplicas reports whether the plan has a step that destroys copies.
func (w *world) mayLoseReplicas() bool {
	return slices.ContainsFunc(w.plan.allSteps(), func(s Step) bool { return destructiveRows[s.Row] })
}

func (r *topicRestore) backUp(ctx context.Context, c *client.Client) error {
	m, err := backup.Create(ctx, c, r.vault, backup.Options{})
	if err != nil {
		return err
	}
	topics, err := r.vault.Topics(ctx, m)
	if err == nil && !slices.ContainsFunc(topics, func(t backup.TopicSummary) bool { return t.Name == r.topic.kafkaName() }) {
		return errors.New("another step has deleted or renamed the topic")
	}
	return err
}

func (r *topicRestore) restoreDespiteKill(ctx context.Context, c *client.Client) error {
	return r.node.killDuring(ctx, 1+r.rng.IntN(pick(r.rng, 10, 60)), func(ctx context.Context) error { return r.restore(ctx, c) })
}

func (r *topicRestore) restore(ctx context.Context, c *client.Client) error {
	plan, err := backup.PlanTopicRestore(ctx, c, r.vault, r.options)
	if errors.Is(err, backup.ErrTopicExists) {
		return nil // an attempt has finished whose reply was lost
	}
	if err != nil {
		return err
	}
	if plan.Resumes {
		r.saw("continued")
	}
	r.options.Rate = 0 // of the next attempt
	return plan.Run(ctx)
}

// readCopy records the copy's messages as reads at the time of the backup.
func (r *topicRestore) readCopy(ctx context.Context, c *client.Client, taken model.Span) error {
	t, err := c.Topic(ctx, metadata.KafkaStream, r.options.As)
	if err != nil {
		return err
	}
	if _, pending := backup.PendingRestore(t.Derived); pending {
		r.fail(model.Backups, "the restore of %s has succeeded, but the topic is still read-only", r.options.As)
	}
	for id := range t.PartitionsCount {
		for from, more := uint64(0), true; more; {
			polled, err := c.Poll(ctx, client.PollRequest{
				Stream: metadata.KafkaStream, Topic: r.options.As, Partition: id, Strategy: wire.FromOffset(from), Count: 1000,
			})
			if err != nil {
				return err
			}
			read := r.newRead("the restored topic", r.topic.partition(id), from, taken.From, polled)
			polled.Release()
			read.Span, read.Checks = taken, model.Backups
			from, more = next(read)
			if !more {
				read.EndAsOf = taken.From
			}
			r.history.Read(read)
		}
	}
	r.saw("checked")
	return nil
}

func (r *topicRestore) deleteCopy(ctx context.Context, c *client.Client) error {
	if err := c.DeleteTopic(ctx, metadata.KafkaStream, r.options.As); !errors.Is(err, client.ErrNotFound) {
		return err
	}
	return nil
}
