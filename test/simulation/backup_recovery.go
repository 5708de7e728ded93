package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// topicRecoveryRow is in no generated plan: it has its own topic, whose losses the model could not excuse.
var topicRecoveryRow = row{name: "recover topic", run: recoverTopic}

// topicRecovery is an operator who deletes a topic by accident, and recovers it while its producer runs.
type topicRecovery struct {
	*step
	vault *backup.Vault
	name  string
	sent  int
	acked []string
}

// recoverTopic kills the target during the recovery. The result must have each acknowledged record once, and in order.
func recoverTopic(s *step) bool {
	r := &topicRecovery{step: s, vault: newVault(), name: fmt.Sprint("recovered-", s.Seed)}
	if s.operate("back up, delete and recreate a topic", r.prepare) != nil {
		return false
	}
	defer s.insist("delete the recovered topic", r.deleteTopic)
	producing, stop := context.WithCancel(s.ctx)
	var producer sync.WaitGroup
	producer.Go(func() { r.produce(producing) })
	done := s.operate("recover a topic", r.recoverDespiteKill) == nil || s.insist("continue the recovery", r.recover)
	stop()
	producer.Wait()
	return done && s.insist("read the recovered topic", r.check)
}

func (r *topicRecovery) prepare(ctx context.Context, c *client.Client) error {
	create := func() error {
		_, err := c.EnsureTopic(ctx, stream, r.name, client.TopicConfig{Partitions: 1})
		return err
	}
	err := errors.Join(create(), r.send(ctx, c))
	if err != nil {
		return err
	}
	_, err = backup.Create(ctx, c, r.vault, backup.Options{})
	return errors.Join(err, r.deleteTopic(ctx, c), create(), r.send(ctx, c))
}

func (r *topicRecovery) send(ctx context.Context, c *client.Client) error {
	r.sent++
	payload := fmt.Sprint(r.sent)
	_, err := c.Send(ctx, stream, r.name, wire.PartitionID(0), client.Message{Payload: []byte(payload)})
	if err == nil {
		r.acked = append(r.acked, payload)
	}
	return err
}

func (r *topicRecovery) produce(ctx context.Context) {
	c := r.newClient()
	defer r.closeClient(c)
	for sleep(ctx, 5*time.Millisecond) {
		_ = r.call(r.ctx, "producer", "send", connected(c, r.send)) // only acknowledged records count
	}
}

func (r *topicRecovery) recoverDespiteKill(ctx context.Context, c *client.Client) error {
	return r.node.killDuring(ctx, 1+r.rng.IntN(120), func(ctx context.Context) error { return r.recover(ctx, c) })
}

func (r *topicRecovery) recover(ctx context.Context, c *client.Client) error {
	o := backup.RecoveryOptions{TopicOptions: backup.TopicOptions{Topic: stream + "/" + r.name, Force: true}}
	plan, err := backup.PlanRecovery(ctx, c, r.vault, o)
	if err != nil {
		return err
	}
	return plan.Run(ctx)
}

func (r *topicRecovery) check(ctx context.Context, c *client.Client) error {
	var found []string
	for from, more := uint64(0), true; more; {
		polled, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: r.name, Strategy: wire.FromOffset(from)})
		if err != nil {
			return err
		}
		more = polled.Count > 0
		for m := range polled.Messages() {
			from = m.Offset + 1
			if slices.Contains(r.acked, string(m.Payload)) {
				found = append(found, string(m.Payload))
			}
		}
		polled.Release()
	}
	if !slices.Equal(found, r.acked) {
		r.fail(model.Backups, "the recovered topic has %v, but %v were acknowledged", found, r.acked)
	}
	return nil
}

func (r *topicRecovery) deleteTopic(ctx context.Context, c *client.Client) error {
	err := c.DeleteTopic(ctx, stream, r.name)
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}
