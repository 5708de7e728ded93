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
	// damageBefore is the number of destructive steps that had ended when the restore began.
	damageBefore int32
	attempted    bool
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
	r.damageBefore = s.damageEnded.Load()
	if s.operate("restore a topic", r.restoreDespiteKill) != nil && !s.insist("continue the restore", r.restore) {
		return false
	}
	return s.insist("read the restored topic", func(ctx context.Context, c *client.Client) error { return r.checkCopy(ctx, c, taken) })
}

// mayBeDamaged reports whether a step may have destroyed replicas of the copy. The model excuses that only in the plan's topics.
func (r *topicRestore) mayBeDamaged() bool {
	return r.damageBegun.Load() > r.damageBefore || r.foundersEmptied()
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
	if r.attempted && r.mayBeDamaged() {
		return nil
	}
	r.attempted = true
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

// checkCopy records the copy's messages as reads at the time of the backup.
func (r *topicRestore) checkCopy(ctx context.Context, c *client.Client, taken model.Span) error {
	reads, err := r.readCopy(ctx, c)
	if r.mayBeDamaged() {
		return nil
	}
	if err != nil {
		return err
	}
	for _, read := range reads {
		read.Span = taken
		read.Checks = model.Backups
		if len(read.Records) == 0 {
			read.EndAsOf = taken.From
		}
		r.history.Read(read)
	}
	r.saw("checked")
	return nil
}

func (r *topicRestore) readCopy(ctx context.Context, c *client.Client) (reads []model.Read, err error) {
	t, err := c.Topic(ctx, metadata.KafkaStream, r.options.As)
	if err != nil {
		return nil, err
	}
	if _, pending := backup.PendingRestore(t.Derived); pending {
		return nil, errors.New("the topic is still read-only")
	}
	for id := range t.PartitionsCount {
		for from, more := uint64(0), true; more; {
			polled, err := c.Poll(ctx, client.PollRequest{
				Stream: metadata.KafkaStream, Topic: r.options.As, Partition: id, Strategy: wire.FromOffset(from), Count: 1000,
			})
			if err != nil {
				return nil, err
			}
			read := r.newRead("the restored topic", r.topic.partition(id), from, r.now(), polled)
			polled.Release()
			reads = append(reads, read)
			from, more = next(read)
		}
	}
	return reads, nil
}

func (r *topicRestore) deleteCopy(ctx context.Context, c *client.Client) error {
	if err := c.DeleteTopic(ctx, metadata.KafkaStream, r.options.As); !errors.Is(err, client.ErrNotFound) {
		return err
	}
	return nil
}
