package simulation

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// protocol is a version of Kafka's transaction protocol (KIP-890).
type protocol int

const (
	version1 protocol = 1 // the client adds participants, and keeps its epoch
	version2 protocol = 2
)

func (v protocol) option() kgo.Opt {
	versions := kversion.Stable()
	if v == version1 {
		versions.SetMaxKeyVersion(int16(kmsg.EndTxn), 4)
	}
	return kgo.MaxVersions(versions)
}

// mayDelay reports whether the protocol tolerates the late arrival of a request. In version 1 nothing tells late offsets from those of
// the next transaction.
func (v protocol) mayDelay(request []byte) bool {
	key := kmsg.Key(binary.BigEndian.Uint16(request[4:]))
	return slices.Contains([]kmsg.Key{kmsg.Produce, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn}, key) ||
		key == kmsg.TxnOffsetCommit && v == version2
}

// kafkaTransactor has the settings that the instances of a transactional producer share.
type kafkaTransactor struct {
	*actor
	id          string
	protocol    protocol
	timeout     time.Duration
	dialer      simnet.Dialer
	failure     error // of the last write
	checkpoints []savedProducer
}

func (a *actor) newKafkaTransactor(id string, v protocol) *kafkaTransactor {
	k := &kafkaTransactor{actor: a, id: id, protocol: v, timeout: a.stretch(pick(a.rng, 3*time.Second, 10*time.Second))}
	if k.dialer = a.dial; !oneIn(a.rng, 3) {
		k.dialer = a.delayRequests(pick(a.rng, 5, 15), v.mayDelay)
	}
	return k
}

// options returns those of an instance. Its pauses are short, so that it begins the next transaction before a delayed request arrives.
func (k *kafkaTransactor) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.TransactionalID(k.id), kgo.TransactionTimeout(k.timeout), k.protocol.option(), kgo.WithContext(k.ctx),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return time.Duration(min(tries, 5)) * 100 * time.Millisecond }),
	}
}

// initialize makes a new instance take over the transactional id.
func (k *kafkaTransactor) initialize(c *kgo.Client) bool {
	err := k.callKafka(k.ctx, k.name, "initialize", func(ctx context.Context) error {
		_, _, err := c.ProducerID(ctx)
		return err
	})
	if err == nil {
		k.history.Initialized(k.id)
	}
	return err == nil
}

// begin returns nil if the instance cannot continue.
func (k *kafkaTransactor) begin(c *kgo.Client) *model.Transaction {
	if err := c.BeginTransaction(); err != nil {
		k.debug(k.name, "begin: %v", err)
		return nil
	}
	return k.history.Begin(model.Transaction{ID: k.id, KeepsEpoch: k.protocol == version1})
}

// write sends a message to each of some partitions, and reports whether all were acknowledged.
func (k *kafkaTransactor) write(c *kgo.Client, t *model.Transaction, partitions ...model.Partition) bool {
	k.failure = k.callKafka(k.ctx, k.name, "produce", func(ctx context.Context) error {
		results := make(chan error, len(partitions))
		for _, p := range partitions {
			s := k.recordSend(model.Send{Partition: p, Transaction: t})
			c.Produce(context.Background(), k.kafkaMessage(s), func(r *kgo.Record, err error) {
				if err == nil {
					k.history.Finish(s, model.Acknowledged, uint64(r.Offset))
				} else {
					k.history.Finish(s, model.Unknown, 0)
				}
				results <- err
			})
		}
		var errs []error
		for range partitions {
			select {
			case err := <-results:
				errs = append(errs, err)
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return errors.Join(errs...)
	})
	return k.failure == nil
}

// end commits or aborts a transaction by calling request, and reports whether that succeeded.
func (k *kafkaTransactor) end(t *model.Transaction, commit bool, request func(context.Context) error) bool {
	if commit {
		k.history.Commit(t)
	}
	err := k.callKafka(k.ctx, k.name, fmt.Sprintf("end %v (commit: %t)", t, commit), request)
	switch {
	case err == nil && commit:
		k.history.End(t, model.Acknowledged)
		k.succeeded()
	case err == nil, commit && errors.Is(err, kerr.InvalidTxnState):
		k.history.End(t, model.Refused)
	case commit && errors.Is(err, kerr.TransactionAbortable):
		k.history.MustAbort(t)
	}
	return err == nil
}

// endBy ends a transaction with the instance that began it.
func (k *kafkaTransactor) endBy(c *kgo.Client, t *model.Transaction, commit bool) bool {
	return k.end(t, commit, func(ctx context.Context) error { return c.EndTransaction(ctx, kgo.TransactionEndTry(commit)) })
}

// somePartitions returns a few partitions, mostly of the workload's topic.
func (a *actor) somePartitions() (some []model.Partition) {
	for range 1 + a.rng.IntN(3) {
		t := pick(a.rng, a.topic, a.topic, a.topic, pick(a.rng, a.topics...))
		some = append(some, t.partition(t.anyPartition(a.rng)))
	}
	return some
}

// transactWithKafka returns a workload that runs one instance of a transactional producer after the other.
func transactWithKafka(v protocol) func(*actor) {
	return func(a *actor) {
		k := a.newKafkaTransactor(a.row.name, v)
		for a.pause(300 * time.Millisecond) {
			c := a.newKafkaClientWith(k.dialer, k.options())
			alive := k.initialize(c)
			if alive {
				k.restoreCheckpoints(c)
			}
			for alive {
				alive = k.transact(c) && a.pause(200*time.Millisecond)
			}
			c.Close()
		}
	}
}

// savedProducer is the producer of an instance, as Flink saves it.
type savedProducer struct {
	id       string
	producer int64
	epoch    int16
}

// restoreCheckpoints commits as the id's oldest and newest replaced instances, as Flink does when it restores an older checkpoint. Then
// it saves the producer of c, which has just been initialized.
func (k *kafkaTransactor) restoreCheckpoints(c *kgo.Client) {
	k.checkpoints = slices.DeleteFunc(k.checkpoints, func(old savedProducer) bool { return old.id != k.id })
	for _, old := range k.checkpoints {
		commit := &kmsg.EndTxnRequest{TransactionalID: old.id, ProducerID: old.producer, ProducerEpoch: old.epoch, Commit: true}
		err := k.callKafka(k.ctx, k.name, "commit as a replaced instance", func(ctx context.Context) error {
			resp, err := commit.RequestWith(ctx, c)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		if errors.Is(err, kerr.ProducerFenced) {
			k.saw("old checkpoint")
		} else if err == nil || errors.Is(err, kerr.InvalidProducerIDMapping) || errors.Is(err, kerr.InvalidTxnState) {
			k.history.NotFenced(old.id, err)
		}
	}
	if producer, epoch, err := c.ProducerID(k.ctx); err == nil {
		k.checkpoints = append(k.checkpoints[:min(1, len(k.checkpoints))], savedProducer{k.id, producer, epoch})
	}
}

// transact runs one transaction, and ends it in one of many ways. It reports whether the instance can continue.
func (k *kafkaTransactor) transact(c *kgo.Client) bool {
	t := k.begin(c)
	if t == nil {
		return false
	}
	written := k.somePartitions()
	ok := k.write(c, t, written...) && k.pause(300*time.Millisecond)
	if ok && oneIn(k.rng, 2) {
		ok = k.write(c, t, k.somePartitions()...)
	}
	if !ok {
		// Only a new epoch keeps a batch that the client has given up out of the next transaction. franz-go leaves it to the
		// application to accept a topic with a new ID.
		return k.protocol == version2 && c.BufferedProduceRecords() == 0 && k.endBy(c, t, false) && !errors.Is(k.failure, kerr.UnknownTopicID)
	}
	switch choice := k.rng.IntN(30); {
	case choice < 17:
		return k.endBy(c, t, true)
	case choice < 23:
		return k.endBy(c, t, false)
	case choice < 25:
		k.abortWhileWriting(c, t, written[0])
	case choice == 25:
		k.commitFromSecondClient(c, t)
	case choice == 26:
		k.becomeZombie(c, t)
	case k.realClock: // the others wait for a timeout
	case choice == 27:
		return k.outlastTimeout(c, t)
	case choice == 28: // no instance ever has this id again
		k.id = fmt.Sprint(k.name, " after ", k.now())
	}
	return false
}

// outlastTimeout pauses for longer than the transaction may last, and then continues as if nothing had happened.
func (k *kafkaTransactor) outlastTimeout(c *kgo.Client, t *model.Transaction) bool {
	if !sleep(k.ctx, k.timeout+upTo(k.rng, time.Second)) {
		return false
	}
	if (oneIn(k.rng, 2) || k.write(c, t, k.somePartitions()[0])) && k.endBy(c, t, true) {
		return true
	}
	k.saw("timed out")
	return false
}

// becomeZombie lets a new instance take over, and continues with the old one.
func (k *kafkaTransactor) becomeZombie(c *kgo.Client, t *model.Transaction) {
	successor := k.newKafkaClientWith(k.dialer, k.options())
	defer successor.Close()
	if !k.initialize(successor) {
		return
	}
	k.saw("zombie")
	next := k.begin(successor)
	written := next != nil && k.write(successor, next, k.somePartitions()...)
	if oneIn(k.rng, 2) || k.write(c, t, k.somePartitions()...) {
		k.endBy(c, t, true)
	}
	if written {
		k.endBy(successor, next, !oneIn(k.rng, 3))
	}
}

// endRequest returns a function that ends an instance's transaction with any client.
func (k *kafkaTransactor) endRequest(c, other *kgo.Client, commit bool) func(context.Context) error {
	id, epoch, err := c.ProducerID(k.ctx) // the instance knows them
	return func(ctx context.Context) error {
		if err != nil {
			return err
		}
		resp, err := (&kmsg.EndTxnRequest{TransactionalID: k.id, ProducerID: id, ProducerEpoch: epoch, Commit: commit}).RequestWith(ctx, other)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	}
}

// commitFromSecondClient does what Flink does after a restart: it commits with the saved producer id and epoch, and may do so again.
func (k *kafkaTransactor) commitFromSecondClient(c *kgo.Client, t *model.Transaction) {
	second := k.newKafkaClientWith(k.dialer, []kgo.Opt{k.protocol.option(), kgo.WithContext(k.ctx)})
	defer second.Close()
	third := k.newKafkaClient(version1.option(), kgo.WithContext(k.ctx))
	defer third.Close()
	commit, repeat := k.endRequest(c, second, true), k.endRequest(c, third, true)
	if k.end(t, true, commit) {
		k.saw("second client")
	}
	if err := k.callKafka(k.ctx, k.name, "repeat a commit", repeat); err == nil {
		k.history.End(t, model.Acknowledged)
	} else if errors.Is(err, kerr.InvalidTxnState) {
		k.history.End(t, model.Refused)
	}
}

// abortWhileWriting has a second client abort the transaction, so that batches race with the marker.
func (k *kafkaTransactor) abortWhileWriting(c *kgo.Client, t *model.Transaction, p model.Partition) {
	second := k.newKafkaClient(k.protocol.option(), kgo.WithContext(k.ctx))
	defer second.Close()
	abort, done := k.endRequest(c, second, false), make(chan struct{})
	go func() {
		defer close(done)
		k.end(t, false, abort)
	}()
	for i := 0; i < 15 && k.write(c, t, p); i++ {
	}
	<-done
}
