package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// fillerName names the stream and the topic that fill the disks.
	fillerName = "filler"
	// fillerSegments of 1 MiB are enough for a node to recreate its ballast once they are deleted.
	fillerSegments = 7
	// freedBytes is what every full node must have free after the remedy, beside its ballast.
	freedBytes = 3 << 20

	disksFreed = "disk: only a remedy freed the full disks"
)

var fillerConsumer = wire.SingleConsumer(wire.Name(strings.Repeat("c", 250)))

// diskRemedies are those of the manual.
var diskRemedies = map[string]func(context.Context, *client.Client) error{
	"delete": func(ctx context.Context, c *client.Client) error { return c.DeleteTopic(ctx, fillerName, fillerName) },
	"purge":  func(ctx context.Context, c *client.Client) error { return c.PurgeTopic(ctx, fillerName, fillerName) },
	"trim": func(ctx context.Context, c *client.Client) error {
		return errors.Join(releaseFiller(ctx, c), c.DeleteSegments(ctx, fillerName, fillerName, 0, fillerSegments))
	},
	"retention": limitFiller,
	"drain":     drainFiller,
}

func limitFiller(ctx context.Context, c *client.Client) error {
	limit := wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(1 << 20)}}
	return errors.Join(releaseFiller(ctx, c), c.UpdateTopic(ctx, fillerName, fillerName, fillerName, limit))
}

// queueFiller gives the empty filler a queue that holds its retention, and a first job whose dead letter fits into the emergency space.
func queueFiller(ctx context.Context, c *client.Client, factor int) error {
	if _, err := c.EnsureTopic(ctx, fillerName, "dead", client.TopicConfig{ReplicationFactor: uint32(factor)}); err != nil {
		return err
	}
	config := client.QueueConfig{DeadLetterTopic: fillerName + "/dead", Configs: map[string]string{wire.QueueHoldRetention: "true"}}
	if err := c.CreateQueue(ctx, fillerName, fillerName, fillerName, config); err != nil && !errors.Is(err, client.ErrAlreadyExists) {
		return err
	}
	return sendFiller(ctx, c, 10<<10)
}

// drainFiller rejects the first job, and accepts the others.
func drainFiller(ctx context.Context, c *client.Client) error {
	for q := c.Queue(fillerName, fillerName, fillerName); ; {
		jobs, err := q.Receive(ctx, 1, 3*time.Second)
		if err != nil {
			return err
		} else if len(jobs) == 0 {
			return limitFiller(ctx, c)
		}
		ack := jobs[0].Accept()
		if jobs[0].Offset == 0 {
			ack = jobs[0].Reject(nil)
		}
		if err := q.Acknowledge(ctx, ack); err != nil {
			return err
		}
	}
}

func releaseFiller(ctx context.Context, c *client.Client) error {
	if err := c.DeleteConsumerOffset(ctx, fillerConsumer, fillerName, fillerName, 0); !errors.Is(err, wire.ErrConsumerOffsetNotFound) {
		return err
	}
	return nil
}

// addFullDisks has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addFullDisks(p *Plan) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x66756c6c)); oneIn(rng, 8) {
		p.DiskRemedy = pick(rng, "delete", "purge", "trim", "retention", "drain")
	}
}

// recoverFromFullDisks lets a topic and its consumers fill the disks of any of its nodes. No disk grows before the remedy has worked.
func (w *world) recoverFromFullDisks() {
	rng := w.newRand(0x66756c6c)
	holders := w.createFiller(1 + rng.IntN(len(w.members())))
	if w.ctx.Err() != nil {
		return
	}
	rng.Shuffle(len(holders), func(i, j int) { holders[i], holders[j] = holders[j], holders[i] })
	full := holders[:1+rng.IntN(len(holders))]
	for _, n := range full {
		n.nearlyFillDisk(rng)
		defer n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(0) })
	}
	sleep(w.ctx, time.Second) // a node measures its disk at least that often
	switch {
	case w.plan.DiskRemedy == "drain": // it needs the part of the emergency space that commits would use up
		w.exhaustDisks(100<<10, 0)
	case len(holders) == 1: // commits are cheap enough to continue until they are refused
		w.exhaustDisks(pick(rng, 100<<10, 1500<<10), 1000)
	default:
		w.exhaustDisks(pick(rng, 100<<10, 1500<<10), 250)
	}
	if oneIn(rng, 2) {
		pick(rng, holders...).kill()()
	}
	w.insist(w.plan.DiskRemedy+" on full disks", remedyCommand(w.plan.DiskRemedy))
	if why := w.await(2*time.Minute, func() string {
		why := describeFull(full)
		if why != "" && w.plan.DiskRemedy == "drain" {
			_ = w.operate("drain", drainFiller) // workers keep running, and get the jobs whose locks a failover has left
		}
		return why
	}); why != "" {
		w.fail(model.DisksAreFreed, "after the %s, %s", w.plan.DiskRemedy, why)
	} else if why := w.await(time.Minute, w.describeRefusedSend); why != "" {
		w.fail(model.DisksAreFreed, "after the %s, a send fails: %s", w.plan.DiskRemedy, why)
	}
	w.rec.saw(disksFreed)
}

func (n *node) nearlyFillDisk(rng *rand.Rand) {
	n.w.log(n.name, "has a nearly full disk")
	n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(disk.Used() + rng.Int64N(1<<20)) })
}

// remedyCommand returns one of diskRemedies in a form that may be repeated.
func remedyCommand(name string) func(context.Context, *client.Client) error {
	return func(ctx context.Context, c *client.Client) error {
		if stream, err := c.Stream(ctx, fillerName); err != nil || len(stream.Topics) == 0 {
			return err // or an earlier attempt has deleted the topic
		}
		return diskRemedies[name](ctx, c)
	}
}

// createFiller returns the nodes of the new topic once they have its segments.
func (w *world) createFiller(factor int) (holders []*node) {
	w.insist("create the filler", func(ctx context.Context, c *client.Client) error {
		_, err := ensureFiller(ctx, c, factor)
		if err == nil && w.plan.DiskRemedy == "drain" {
			err = queueFiller(ctx, c, factor)
		}
		if err != nil {
			return err
		}
		return writeFiller(ctx, c)
	})
	sleep(w.ctx, 3*time.Second)
	w.insist("locate the filler", func(ctx context.Context, c *client.Client) (err error) {
		holders, err = w.locate(ctx, c, fillerName)
		return err
	})
	return holders
}

func ensureFiller(ctx context.Context, c *client.Client, factor int) (*wire.TopicDetails, error) {
	small := wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(1 << 20)}}
	return c.EnsureTopic(ctx, fillerName, fillerName, client.TopicConfig{ReplicationFactor: uint32(factor), Options: small})
}

func writeFiller(ctx context.Context, c *client.Client) (err error) {
	for i := 0; i < fillerSegments && err == nil; i++ {
		err = sendFiller(ctx, c, 1<<20)
	}
	return err
}

var errTopicMoves = errors.New("the topic is being moved")

// locate returns the nodes of the first partition of a topic that is named like its stream.
func (w *world) locate(ctx context.Context, c *client.Client, name string) ([]*node, error) {
	placed, err := c.TopicPlacement(ctx, name, name)
	if err != nil {
		return nil, err
	}
	p := placed.Partitions[0]
	if len(p.Adding)+len(p.Removing) > 0 {
		return nil, errTopicMoves
	}
	return slices.DeleteFunc(w.members(), func(n *node) bool { return !slices.Contains(p.Replicas, n.name) }), nil
}

func sendFiller(ctx context.Context, c *client.Client, size int) error {
	_, err := c.Send(ctx, fillerName, fillerName, wire.PartitionID(0), client.Message{Payload: make([]byte, size)})
	return err
}

// exhaustDisks sends, and then commits offsets into the emergency space. Each stops when it is refused.
func (w *world) exhaustDisks(messageSize, commitsEach int) {
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	repeat := func(times int, what string, request func(context.Context, *client.Client) error) {
		for ; times > 0 && w.call(w.ctx, fillerName, what, connected(c, request)) == nil; times-- {
			sleep(w.ctx, 10*time.Millisecond)
		}
	}
	repeat(max(1, 1<<20/messageSize), "send", func(ctx context.Context, c *client.Client) error { return sendFiller(ctx, c, messageSize) })
	var committers sync.WaitGroup
	defer committers.Wait()
	for range 32 {
		committers.Go(func() {
			repeat(commitsEach, "commit", func(ctx context.Context, c *client.Client) error {
				return c.StoreConsumerOffset(ctx, fillerConsumer, fillerName, fillerName, 0, 0)
			})
		})
	}
}

func describeFull(nodes []*node) (why string) {
	for _, n := range nodes {
		n.withDisk(func(disk *vfs.Mem) {
			if free, _, _ := disk.Free(dataDir); free < freedBytes {
				why = fmt.Sprintf("%s has %d bytes free", n.name, free)
			}
		})
	}
	return why
}

func (w *world) describeRefusedSend() string {
	if err := w.operate("send to the filler", func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, fillerName, fillerName, client.TopicConfig{})
		return errors.Join(err, sendFiller(ctx, c, 1))
	}); err != nil {
		return err.Error()
	}
	return ""
}
