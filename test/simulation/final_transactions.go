package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// timeoutLimit is how long an abandoned transaction may stay open. The longest timeout is the Go client's, 30 s, and a new
	// coordinator aborts nothing in its first 10 s.
	timeoutLimit = 45 * time.Second
	// outcomeLimit is how much longer it may take after lost log entries. Participants ask every 10 s about what is that old, and a
	// new primary starts over.
	outcomeLimit = time.Minute
)

// transactionLimit returns how long an open transaction may hold consumers back in a healthy cluster.
func (w *world) transactionLimit() time.Duration {
	if w.history.MayHaveLostMarkers() {
		return timeoutLimit + outcomeLimit
	}
	return timeoutLimit
}

// awaitTransactions waits until nothing is left of the transactions that the clients have abandoned.
func (w *world) awaitTransactions() {
	admin := kadm.NewClient(w.newKafkaClient(kgo.MetadataMinAge(time.Second)))
	defer admin.Close()
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	for _, check := range []func(context.Context) error{
		func(ctx context.Context) error { return w.checkNothingOpen(ctx, admin) },
		connected(c, w.checkNoLag),
	} {
		if why := w.await(w.transactionLimit(), func() string {
			sleep(w.ctx, 2*time.Second) // at first, for the last requests of the clients
			if err := w.callKafka(w.ctx, "operator", "check the transactions", check); err != nil {
				return err.Error()
			}
			return ""
		}); why != "" {
			w.fail(model.TransactionsEnd, "%s", why)
		}
	}
	w.history.TransactionsEnded()
}

func (w *world) checkNothingOpen(ctx context.Context, admin *kadm.Client) error {
	open, err := admin.ListTransactions(ctx, nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	if err != nil || len(open) > 0 {
		return errors.Join(err, fmt.Errorf("these transactions have not ended: %v", open.Sorted()))
	}
	for _, t := range w.topics {
		stable, stableErr := admin.ListCommittedOffsets(ctx, t.kafkaName())
		ends, err := admin.ListEndOffsets(ctx, t.kafkaName())
		for id := range t.partitions.Load() {
			s, found := stable.Lookup(t.kafkaName(), int32(id))
			end, _ := ends.Lookup(t.kafkaName(), int32(id))
			p := t.partition(id)
			if !found || s.Err != nil || end.Err != nil || s.Offset != end.Offset {
				return errors.Join(fmt.Errorf("%v is stable up to %d, and ends at %d", p, s.Offset, end.Offset), stableErr, err, s.Err, end.Err)
			}
		}
	}
	offsets, err := admin.FetchOffsets(kadm.RequireStable(ctx), kafkaProcessor)
	if err = errors.Join(err, offsets.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("the offsets of %s are not stable: %w", kafkaProcessor, err)
	}
	return nil
}

// checkNoLag commits the last message of each partition for a consumer of each protocol. Neither may lag, whatever hidden records follow.
func (w *world) checkNoLag(ctx context.Context, c *client.Client) error {
	const name = "drained"
	for _, p := range w.partitions() {
		polled, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: p.Topic, Partition: p.ID, Strategy: wire.FromLast(), Count: 1})
		if err != nil {
			return err
		}
		last, found := next(w.newRead(name, p, 0, w.now(), polled))
		if polled.Release(); !found {
			continue
		}
		stored := c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name(name)), stream, p.Topic, p.ID, last-1)
		set := c.SetKafkaOffsets(ctx, stream, p.Topic, name, []wire.KafkaOffset{{PartitionID: p.ID, Next: last}})
		lags, err := c.Lags(ctx, stream, p.Topic)
		kafkaLags, kafkaErr := c.KafkaGroupLags(ctx, stream, p.Topic)
		if err = errors.Join(stored, set, err, kafkaErr); err != nil {
			return err
		}
		own := slices.DeleteFunc(append(lags, kafkaLags...), func(l wire.Lag) bool { return l.Name != name || l.PartitionID != p.ID })
		if len(own) != 2 || own[0].Messages()+own[1].Messages() > 0 {
			return fmt.Errorf("%v: two consumers have committed its last message, at offset %d, and have the lags %+v", p, last-1, own)
		}
	}
	return nil
}
