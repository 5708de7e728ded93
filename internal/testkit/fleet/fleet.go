package server

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/simprocess"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// restartTime is how long a simulated process takes to restart. Without it, a node would be ready while the ends of its former connections
// are still crossing the network.
const restartTime = 5 * time.Millisecond

const (
	joinSecret   = "a secret of at least thirty-two bytes"
	dataDir      = "/data"
	metadataPath = "metadata" // within a data directory
)

// fleet is a set of machines with an in-memory network and disks. Machine i has the address 127.0.0.i and runs the node ni.
type fleet struct {
	t   *testing.T
	net *simnet.Network

	// These apply to the nodes that start after they are set.
	skew   map[int]func() time.Duration // the errors of the wall clocks
	fault  func(vfs.Op) error           // decides the outcome of each disk operation
	log    slog.Handler                 // takes the logs, with the machine in the attribute "on"
	option func(i int) setupOption

	mu        sync.Mutex
	disks     map[int]*vfs.Mem
	running   map[int]*fleetNode
	processes map[int]*simprocess.Process // the latest of each machine
	blocked   map[[2]int]bool             // by dialing and dialed machine
	full      map[int]string              // the directory in which writes fail

	killed sync.WaitGroup // killed servers, which still have to end their goroutines
}

// newFleet returns machines on the real clock. Their nodes are stopped when the test ends.
func newFleet(t *testing.T) *fleet {
	f := &fleet{
		t: t, net: simnet.New(1), disks: map[int]*vfs.Mem{}, running: map[int]*fleetNode{},
		processes: map[int]*simprocess.Process{}, blocked: map[[2]int]bool{}, full: map[int]string{},
	}
	t.Cleanup(func() {
		f.stopAll()
		f.killed.Wait()
	})
	return f
}

// inVirtualTime runs a test with a fleet in virtual time.
func inVirtualTime(t *testing.T, run func(*testing.T, *fleet)) {
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the network delivers its last packets
		run(t, newFleet(t))
	})
}

// onEitherClock is inVirtualTime, except that the test also runs under the race detector, on the real clock. There it must tolerate
// unplanned elections, and assert no upper bound on time.
func onEitherClock(t *testing.T, run func(*testing.T, *fleet)) {
	t.Parallel()
	if testrace.Enabled {
		run(t, newFleet(t))
	} else {
		inVirtualTime(t, run)
	}
}

// try starts a standalone node, or what the changes make of it.
func (f *fleet) try(i int, changes ...func(*Config)) error {
	f.mu.Lock()
	restarts := f.processes[i] != nil
	f.mu.Unlock()
	if restarts {
		time.Sleep(restartTime)
	}
	cfg := DefaultConfig()
	cfg.Path, cfg.Root.Default, cfg.NodeName, cfg.TCP.Address, cfg.Sharding.Shards = dataDir, true, fmt.Sprint("n", i), hostOf(i)+":8090", 1
	cfg.HTTP.Enabled, cfg.QUIC.Enabled, cfg.WebSocket.Enabled, cfg.Kafka.Enabled = false, false, false, false
	cfg.Cluster.AuthEnabled, cfg.Cluster.Secret = true, joinSecret
	for _, change := range changes {
		change(cfg)
	}
	log := slog.DiscardHandler
	if f.log != nil {
		log = f.log
	} else if testing.Verbose() {
		log = slog.NewTextHandler(f.t.Output(), nil)
	}
	p := &simprocess.Process{Network: f.net, Host: hostOf(i)}
	m := machine.Machine{FS: f.mount(i, p), Clients: f.listen(i, 8090), Dial: f.peerDialer(i, p), BootID: "boot", Skew: f.skew[i]}
	if cfg.Cluster.Enabled {
		m.Peers = f.listen(i, 18090)
	}
	if cfg.Kafka.Enabled {
		m.Kafka = f.listen(i, 9092)
	}
	if cfg.SchemaRegistry.Address != "" {
		m.SchemaRegistry = f.listen(i, 8081)
	}
	if cfg.HTTP.Enabled {
		m.HTTP = f.listen(i, 3000)
	}
	opts := []setupOption{withLogger(slog.New(log).With("on", i))}
	if f.option != nil {
		opts = append(opts, f.option(i))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	s, err := startOn(ctx, m, cfg, opts)
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.running[i], f.processes[i] = s, p
	}
	return err
}

func (f *fleet) start(i int, changes ...func(*Config)) {
	f.t.Helper()
	if err := f.try(i, changes...); err != nil {
		f.t.Fatalf("start n%d: %v", i, err)
	}
}

// startStandalone starts a standalone node on machine 1.
func (f *fleet) startStandalone(changes ...func(*Config)) *fleetNode {
	f.t.Helper()
	f.start(1, changes...)
	return f.running[1]
}

// refused expects a start to fail with a text.
func (f *fleet) refused(i int, want string, changes ...func(*Config)) {
	f.t.Helper()
	if err := f.try(i, changes...); err == nil || !strings.Contains(err.Error(), want) {
		f.t.Fatalf("start n%d: got %v, want %q", i, err, want)
	}
}

// stop shuts a node down gracefully.
func (f *fleet) stop(i int) {
	f.mu.Lock()
	s := f.running[i]
	delete(f.running, i)
	f.mu.Unlock()
	if err := s.Close(context.Background()); err != nil {
		f.t.Errorf("stop n%d: %v", i, err)
	}
}

// stopAll shuts all nodes down at the same time.
func (f *fleet) stopAll() {
	var stopping sync.WaitGroup
	for _, i := range slices.Collect(maps.Keys(f.running)) {
		stopping.Go(func() { f.stop(i) })
	}
	stopping.Wait()
}

// kill is SIGKILL: what the server does from now on reaches neither the network nor the disk.
func (f *fleet) kill(i int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.running[i]
	delete(f.running, i)
	f.disks[i] = f.processes[i].Kill(f.disks[i])
	f.killed.Go(func() { _ = s.Close(context.Background()) }) // it cannot hand anything over
}
