package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/credential"
	"github.com/whippetmq/whippet/internal/vfs"
	"github.com/whippetmq/whippet/server"
)

const (
	dataDir = "/data"
	// startStep is how long a step in the start of a partition takes at most: it looks into its directory several times.
	startStep = 10 * time.Millisecond
)

// node is a machine of the cluster, whose disk outlives the processes on it.
type node struct {
	w      *world
	name   string
	host   string
	roster []config.Node
	number int

	mu       sync.Mutex
	rng      *rand.Rand
	disk     *vfs.Mem
	boots    int
	process  *process // nil = none runs
	noFlush  string   // the next flush of a file below fails
	slow     time.Duration
	settings settings
}

// settings may be others after each start.
type settings struct{ shards, offsets, clients, workers int }

// process is a server that can be killed: what it still does then reaches neither the disk nor the others.
type process struct {
	n      *node
	server *server.Server
	dead   atomic.Bool
}

func (w *world) addNodes(seed uint64) {
	const count = 3
	roster := make([]config.Node, count)
	for i := range roster {
		roster[i] = config.Node{
			Name: fmt.Sprintf("n%d", i+1), Host: fmt.Sprintf("127.0.0.%d", i+1), ReplicaID: uint8(i), Ports: config.Ports{TCP: 8090, Replica: 8091},
		}
	}
	for i, r := range roster {
		n := &node{w: w, name: fmt.Sprint("node ", i+1), host: r.Host, roster: roster, number: i, disk: vfs.NewMem(uint64(i)),
			rng: rand.New(rand.NewPCG(seed, 10+uint64(i)))}
		n.draw()
		w.nodes = append(w.nodes, n)
	}
}

// draw chooses settings.
func (n *node) draw() {
	n.settings = settings{
		shards: 1 + n.rng.IntN(3), offsets: 20 + n.rng.IntN(1000), clients: 200 + n.rng.IntN(1000), workers: 1 + n.rng.IntN(8),
	}
}

func (n *node) start() {
	p := &process{n: n}
	n.mu.Lock()
	n.process, n.noFlush, n.slow = p, "", 0
	set, disk, boot := n.settings, n.disk, n.boots
	n.mu.Unlock()
	cfg := server.DefaultConfig()
	cfg.Path, cfg.Root.Default = dataDir, true
	cfg.HTTP.Enabled, cfg.QUIC.Enabled, cfg.WebSocket.Enabled = false, false, false
	cfg.Cluster.Enabled, cfg.Cluster.Name, cfg.Cluster.Nodes, cfg.ReplicaID = true, "simulated", n.roster, n.number
	cfg.Sharding.Shards, cfg.Partition.MaxConsumerOffsets, cfg.Partition.MaxDedupClients = set.shards, int64(set.offsets), int64(set.clients)
	n.w.say(n.name, "starts, %d shards, %d offset keys, %d clients, %d workers", set.shards, set.offsets, set.clients, set.workers)
	dial := n.w.network.dialer(n.host)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	s, err := server.Start(ctx, cfg, server.WithLogger(slog.New(&logger{p: p})), server.WithHasher(credential.Config{Cheap: true}),
		server.On(server.Machine{
			FS: vfs.NewFaulty(disk, p.inject), Clients: n.w.network.listen(n.host + ":8090"), Peers: n.w.network.listen(n.host + ":8091"),
			Workers: set.workers, BootID: fmt.Sprint(boot),
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				if p.dead.Load() {
					return nil, syscall.ENETDOWN
				}
				return dial(ctx, address)
			},
		}))
	if err != nil {
		n.w.fail("%s cannot start: %v", n.name, err)
		n.mu.Lock()
		n.process = nil
		n.mu.Unlock()
		return
	}
	p.server = s
}

// take gives the process, which is nobody's any more then.
func (n *node) take() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.process
	n.process = nil
	return p
}

// stop ends the process in an orderly way.
func (n *node) stop() {
	p := n.take()
	if p == nil {
		return
	}
	n.w.say(n.name, "stops")
	n.w.within(n.name, "its stop", 15*time.Second, func() {
		if err := p.server.Close(context.Background()); err != nil {
			n.w.say(n.name, "stopped: %v", err)
		}
	})
	n.w.network.vanish(n.host)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk = n.disk.KillClone()
}

// kill ends the process without a word. The server goes on and notices that it has lost everything: its goroutines have to end.
func (n *node) kill() {
	p := n.take()
	if p == nil {
		return
	}
	n.w.say(n.name, "is killed")
	p.dead.Store(true)
	n.mu.Lock()
	n.disk = n.disk.KillClone()
	n.mu.Unlock()
	n.w.network.vanish(n.host)
	n.w.ghosts.Go(func() { _ = p.server.Close(context.Background()) })
}

// lose kills the process, and has the machine come up with what is left of its disk.
func (n *node) lose(left func(*vfs.Mem) *vfs.Mem) {
	n.kill()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk = left(n.disk)
	n.boots++
}

// inject is called before everything that the process does to its disk.
func (p *process) inject(op vfs.Op) error {
	n := p.n
	if p.dead.Load() {
		return syscall.ESHUTDOWN
	}
	if op.Kind == vfs.OpList && filepath.Base(filepath.Dir(op.Name)) == "partitions" {
		n.mu.Lock()
		took := time.Duration(n.rng.Int64N(int64(startStep)))
		n.mu.Unlock()
		time.Sleep(took)
	}
	if op.Kind != vfs.OpSync {
		return nil
	}
	n.mu.Lock()
	fails, slow := n.noFlush != "" && strings.HasPrefix(op.Name, n.noFlush), n.slow
	if fails {
		n.noFlush = ""
	}
	if filepath.Ext(op.Name) != ".log" {
		slow = 0 // other files are small, and flushed under a mutex: who wants that would stop the time
	}
	if slow > 0 {
		slow = time.Duration(n.rng.Int64N(int64(slow)))
	}
	n.mu.Unlock()
	if fails {
		n.w.say(n.name, "the flush of %s fails", op.Name)
		return syscall.EIO
	}
	if slow > 0 {
		time.Sleep(slow)
	}
	return nil
}

// logger has the trace say what a process logs.
type logger struct {
	p     *process
	attrs []slog.Attr
}

func (l *logger) Enabled(_ context.Context, level slog.Level) bool {
	return !l.p.dead.Load() && (level >= slog.LevelWarn || l.p.n.w.detail)
}

func (l *logger) Handle(_ context.Context, r slog.Record) error {
	text, stack := "", ""
	add := func(a slog.Attr) bool {
		if a.Key == "stack" {
			stack = a.Value.String()
		} else {
			text += " " + a.String()
		}
		return true
	}
	for _, a := range l.attrs {
		add(a)
	}
	r.Attrs(add)
	n := l.p.n
	n.w.say(n.name, "%s: %s%s%s", strings.ToLower(r.Level.String()), r.Message, text, stack)
	if stack != "" {
		n.w.fail("%s: %s%s", n.name, r.Message, text)
	}
	return nil
}

func (l *logger) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logger{l.p, append(l.attrs[:len(l.attrs):len(l.attrs)], attrs...)}
}

func (l *logger) WithGroup(string) slog.Handler { return l }
