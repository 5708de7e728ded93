package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// tableName names the stream and the compacted topic of a TableBurst.
	tableName = "table"
	// tableDisk is the space that each node has for the table, which takes a third of it, and for its emergency space.
	tableDisk       = 16 << 20
	tableKeys       = 160
	tableValueBytes = tableDisk / 3 / tableKeys
	// tableWriteLimit is how long one update may be refused. It covers the claim that a restarted primary leaves behind.
	tableWriteLimit = time.Minute

	burstHeld = "disk: a burst waited for compaction"
)

// addTableBurst has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addTableBurst(p *Plan) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x7461626c)); oneIn(rng, 12) {
		p.TableBurst = &TableBurst{
			Partitions: pick(rng, 1, 1, 2, 6), Writers: pick(rng, 4, 32, 80), Rewrites: 2 + rng.IntN(2), Restart: oneIn(rng, 2),
		}
	}
}

// rewriteTable checks that every update of a burst is stored in the end, although no operator helps.
func (w *world) rewriteTable() {
	plan, rng := w.plan.TableBurst, w.newRand(0x7461626c)
	w.insist("create the table", func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, tableName, tableName, client.TopicConfig{Partitions: uint32(plan.Partitions), Compacted: true})
		return err
	})
	for _, n := range w.members() {
		n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(disk.Used() - sizeOf(disk, dataDir+"/ballast") + tableDisk) })
		defer n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(0) })
	}
	sleep(w.ctx, time.Second) // a node measures its disk at least that often
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	var writers sync.WaitGroup
	defer writers.Wait()
	onRefusal := sync.OnceFunc(func() {
		if w.rec.saw(burstHeld); plan.Restart {
			writers.Go(func() { pick(rng, w.members()...).kill()() })
		}
	})
	for first := range plan.Writers {
		writers.Go(func() {
			for i := first; i < (1+plan.Rewrites)*tableKeys && w.ctx.Err() == nil; i += plan.Writers {
				w.updateTable(c, i%tableKeys, onRefusal)
			}
		})
	}
}

// updateTable sends an incompressible value until it is stored.
func (w *world) updateTable(c *client.Client, key int, onRefusal func()) {
	m := client.Message{Payload: make([]byte, tableValueBytes), Headers: wire.KeyHeaders(fmt.Append(nil, key), false)}
	_, _ = rand.NewChaCha8([32]byte{byte(key)}).Read(m.Payload) // it never fails
	send := connected(c, func(ctx context.Context, c *client.Client) error {
		_, err := c.Send(ctx, tableName, tableName, wire.PartitionID(uint32(key%w.plan.TableBurst.Partitions)), m)
		return err
	})
	if why := w.await(tableWriteLimit, func() string {
		err := w.call(w.ctx, tableName, "send", send)
		if err == nil {
			return ""
		} else if errors.Is(err, wire.ErrCannotAppendMessage) {
			onRefusal()
		}
		return err.Error()
	}); why != "" {
		w.fail(model.WritableTables, "an update of a table of a third of the disk keeps failing: %s", why)
	}
}
