package server_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/vfs"
	"github.com/whippetmq/whippet/wire"
)

// fault is something that goes wrong with a node, for a while.
type fault struct {
	name   string
	weight int // how often it comes beside the others
	hits   target
	strike func(w *world, rng *rand.Rand, n *node, lasts time.Duration)
}

// target is what a fault hits.
type target int

const (
	machine target = iota // the only one that is hurt meanwhile
	frail                 // the same, and always that of world.frail
	links                 // of a node, also while one is hurt
)

var faults = []fault{
	{"kill", 3, machine, func(w *world, _ *rand.Rand, n *node, lasts time.Duration) {
		n.kill()
		w.rest(lasts)
		n.restart()
	}},
	{"power", 2, frail, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		n.lose(func(disk *vfs.Mem) *vfs.Mem { return disk.CrashClone(rng.Uint64()) })
		w.rest(lasts)
		n.restart()
	}},
	{"empty directory", 2, frail, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		n.lose(func(*vfs.Mem) *vfs.Mem { return vfs.NewMem(rng.Uint64()) })
		w.rest(lasts)
		n.restart()
	}},
	{"restart", 2, machine, func(w *world, _ *rand.Rand, n *node, lasts time.Duration) {
		n.stop()
		w.rest(lasts / 4)
		n.restart()
	}},
	{"failed flush", 2, machine, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		n.mu.Lock()
		n.noFlush = dataDir + [...]string{"/streams/", "/metadata/", "/"}[rng.IntN(3)]
		n.mu.Unlock()
		w.rest(lasts)
		n.kill() // it may be in a bad way, and somebody starts it anew
		n.restart()
	}},
	{"full disk", 2, machine, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		n.mu.Lock()
		disk := n.disk
		n.mu.Unlock()
		disk.SetCapacity(disk.Used() + int64(rng.IntN(100<<10)))
		w.rest(lasts)
		disk.SetCapacity(0)
	}},
	{"slow disk", 2, machine, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		n.mu.Lock()
		n.slow = time.Duration(1 + rng.Int64N(int64(300*time.Millisecond)))
		n.mu.Unlock()
		w.rest(lasts)
		n.mu.Lock()
		n.slow = 0
		n.mu.Unlock()
	}},
	{"isolation", 3, links, func(w *world, _ *rand.Rand, n *node, lasts time.Duration) {
		for _, o := range w.nodes {
			w.cut(n, o, true)
			w.cut(o, n, true)
		}
		w.rest(lasts)
		for _, o := range w.nodes {
			w.cut(n, o, false)
			w.cut(o, n, false)
		}
	}},
	{"cut", 3, links, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		o := w.nodes[(n.number+1+rng.IntN(len(w.nodes)-1))%len(w.nodes)]
		w.cut(n, o, true)
		w.rest(lasts)
		w.cut(n, o, false)
	}},
	{"slow network", 3, links, func(w *world, rng *rand.Rand, n *node, lasts time.Duration) {
		most := time.Duration(1 + rng.Int64N(int64(200*time.Millisecond)))
		for _, o := range w.nodes {
			w.network.slowDown(n.host, o.host, most)
		}
		w.rest(lasts)
		for _, o := range w.nodes {
			w.network.slowDown(n.host, o.host, 0)
		}
	}},
	{"hang up", 3, links, func(w *world, rng *rand.Rand, n *node, _ time.Duration) { w.network.hangUp(n.host, rng) }},
	{"transfers", 3, links, func(w *world, rng *rand.Rand, n *node, _ time.Duration) {
		c := w.connect("transfers", client.WithAddresses(n.host+":8090"))
		defer w.disconnect(c, "transfers")
		for range 5 {
			t := &topics[rng.IntN(len(topics))]
			req := wire.TransferLeader{Kind: wire.TransferPartition, Partition: uint32(rng.IntN(t.partitions)), Target: n.roster[n.number].Name}
			req.Stream, req.Topic = wire.Name(stream), wire.Name(t.name)
			w.ask("transfers", "a transfer", func(ctx context.Context) error {
				_, err := c.TransferLeader(ctx, req)
				return err
			})
		}
	}},
}

func (n *node) restart() {
	n.mu.Lock()
	if n.rng.IntN(2) == 0 {
		n.draw()
	}
	n.mu.Unlock()
	n.start()
}

func (w *world) cut(from, to *node, on bool) {
	if from != to {
		w.network.cut(from.host, to.host, on)
	}
}

// rest waits, at most until everything is to be well.
func (w *world) rest(d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.calm:
	case <-w.ctx.Done():
	}
}

// trouble has things go wrong again and again, and returns when everything is well.
func (w *world) trouble(rng *rand.Rand) {
	sum := 0
	for i := range faults {
		sum += faults[i].weight
	}
	var under sync.WaitGroup
	for end := time.Now().Add(trouble); time.Now().Before(end) &&
		w.ctx.Err() == nil; w.rest(time.Duration(rng.Int64N(int64(2 * time.Second)))) {
		f, x := &faults[0], rng.IntN(sum)
		for i := range faults {
			if x -= faults[i].weight; x < 0 {
				f = &faults[i]
				break
			}
		}
		n, lasts := w.nodes[rng.IntN(len(w.nodes))], time.Duration(rng.Int64N(int64(6*time.Second)))
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		if f.hits == frail {
			n = w.frail
		}
		if f.hits != links && w.hurt.Swap(true) {
			continue
		}
		w.faults++
		w.say("fault", "%s of %s, for up to %v", f.name, n.name, lasts.Round(time.Millisecond))
		under.Go(func() {
			f.strike(w, own, n, lasts)
			if f.hits != links {
				w.hurt.Store(false)
			}
			w.tell("fault", "%s of %s is over", f.name, n.name)
		})
	}
	close(w.calm)
	w.within("the faults", "end", time.Minute, under.Wait)
	w.say("fault", "everything is well again")
}
