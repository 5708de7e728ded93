package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	// backfillName names the stream and the topic of a Backfill.
	backfillName = "backfill"
	// A batch fills the reduced window of a partition, and a link replicates two per second.
	backfillBatchBytes = int(scale.AdmissionWindow)
	backfillRate       = 2 * backfillBatchBytes
	// backfillBatches is what each producer sends.
	backfillBatches = 8
	// backfillGap is the longest time without an acknowledgement.
	backfillGap = 8 * time.Second

	linksOverloaded = "network: a backfill overloaded the links"
)

// addBackfill has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addBackfill(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x6261636b))
	if p.Cluster.Nodes > 1 && p.Scale >= scale.SmallTables && oneIn(rng, 6) {
		p.Backfill = &Backfill{Partitions: pick(rng, 1, 1, 3, 12), KafkaProducers: pick(rng, 4, 12), GoProducers: pick(rng, 0, 2, 6)}
		p.Backfill.Unrouted = p.Backfill.GoProducers > 0 && oneIn(rng, 2)
	}
}

// backfill counts the outcomes of a Backfill.
type backfill struct {
	*world

	value        []byte
	acknowledged atomic.Int64
}

// overloadLinks checks that the cluster keeps acknowledging, and stores exactly what it has acknowledged.
func (w *world) overloadLinks() {
	plan, b := w.plan.Backfill, &backfill{world: w, value: make([]byte, backfillBatchBytes)}
	w.insist("create the backfill's topic", func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, backfillName, backfillName, client.TopicConfig{Partitions: uint32(plan.Partitions)})
		return err
	})
	for i := range maxNodes {
		w.setCapacity(nodeHost(i), simnet.Capacity{Rate: backfillRate, Window: backfillBatchBytes / 4})
	}
	ctx, stop := context.WithCancel(w.ctx)
	var producers, watcher sync.WaitGroup
	watcher.Go(func() { b.watchProgress(ctx) })
	for i := range plan.KafkaProducers {
		producers.Go(func() { b.produceWithoutID(i) })
	}
	for i := range plan.GoProducers {
		producers.Go(func() { b.produceWithGo(i) })
	}
	producers.Wait()
	stop()
	watcher.Wait()
	w.resetLinks()
	b.countStored()
	w.rec.saw(linksOverloaded)
	w.deleteOwnStream(backfillName)
}

func (b *backfill) watchProgress(ctx context.Context) {
	for seen := int64(0); sleep(ctx, b.stretch(backfillGap)); seen = b.acknowledged.Load() {
		if b.acknowledged.Load() == seen {
			b.fail(model.OverloadProgress, "nothing was acknowledged for %v, after %d records", backfillGap, seen)
		}
	}
}

// produceWithoutID pipelines its batches, and retries them until they are acknowledged.
func (b *backfill) produceWithoutID(number int) {
	c := b.newKafkaClient(kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5), kgo.MetadataMinAge(time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(backfillBatchBytes+backfillBatchBytes/2)), kgo.RequestTimeoutOverhead(20*time.Second))
	defer c.Close()
	records := make([]*kgo.Record, backfillBatches)
	for i := range records {
		records[i] = &kgo.Record{Topic: backfillName + "." + backfillName, Partition: int32(number % b.plan.Backfill.Partitions), Value: b.value}
	}
	for _, r := range records {
		c.Produce(b.ctx, r, func(_ *kgo.Record, err error) { b.count(err) })
	}
	_ = c.Flush(b.ctx) // only the end of the run interrupts it
}

func (b *backfill) produceWithGo(number int) {
	timeout := client.WithRequestTimeout(b.stretch(client.DefaultRequestTimeout))
	routed := !b.plan.Backfill.Unrouted || b.plan.Cluster.NoForwarding // nothing would reach the other nodes' partitions
	attempt := func(o *client.Options) { o.AttemptTimeout = b.attemptTimeout() }
	c := b.newClientWith(b.reachable(), timeout, attempt, client.WithRouting(routed))
	defer b.closeClient(c)
	if b.call(b.ctx, backfillName, "connect", c.Connect) != nil {
		return
	}
	partitioner := client.FixedPartition(uint32(number % b.plan.Backfill.Partitions))
	p := c.Producer(backfillName, backfillName, client.WithBatchMessages(1), client.WithPartitioner(partitioner))
	for range backfillBatches {
		if err := p.Enqueue(b.ctx, client.Message{Payload: b.value}, func(_ client.Confirmation, err error) { b.count(err) }); err != nil {
			b.count(err)
		}
	}
	_ = p.Close(b.ctx) // the callbacks have the outcomes
}

// attemptTimeout follows the advice of [client.Options.AttemptTimeout]. Each partition may have a batch in flight, and a commit waits for
// those of all partitions with the same leader.
func (b *backfill) attemptTimeout() time.Duration {
	const usualCommit = 2 * time.Second
	led := b.plan.Backfill.Partitions / len(b.members())
	commit := time.Duration(led*backfillBatchBytes) * time.Second / time.Duration(backfillRate)
	return client.DefaultAttemptTimeout + 2*max(0, commit-usualCommit)
}

func (b *backfill) count(err error) {
	switch {
	case err == nil:
		b.acknowledged.Add(1)
	case !errors.Is(err, client.ErrNotAdmitted) && b.ctx.Err() == nil:
		b.fail(model.OverloadProgress, "a send was neither stored nor refused: %v", err)
	}
}

func (b *backfill) countStored() {
	admin := kadm.NewClient(b.newKafkaClient(kgo.MetadataMinAge(time.Second)))
	defer admin.Close()
	var stored int64
	why := b.await(time.Minute, func() string {
		ends, err := admin.ListEndOffsets(b.ctx, backfillName+"."+backfillName)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err.Error()
		}
		stored = 0
		ends.Each(func(o kadm.ListedOffset) { stored += o.Offset })
		return ""
	})
	if why != "" || stored != b.acknowledged.Load() {
		b.fail(model.OverloadProgress, "%d records are stored, and %d were acknowledged. %s", stored, b.acknowledged.Load(), why)
	}
}
