package whippettest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/testkit/simprocess"
	"github.com/whippetmq/whippet/server"
)

// process is one run of a node's server.
type process struct {
	simprocess.Process

	terminate context.CancelFunc // starts the shutdown
	started   chan error         // receives the result of server.Start
	exited    chan struct{}
	controls  machine.Controls // set before the send to started

	serving bool // it has started, and is not shutting down; guarded by Cluster.mu
}

// start starts a process on a killed node, and waits until it accepts connections.
func (n *Node) start(call string) {
	n.c.t.Helper()
	ctx, terminate := context.WithCancel(context.Background())
	p := &process{terminate: terminate, started: make(chan error, 1), exited: make(chan struct{})}
	p.Network, p.Host = n.c.network, n.host
	n.change(call, func() (misuse string) {
		if n.process != nil {
			return "is already restarting"
		}
		m, err := n.newMachine(p)
		if err != nil {
			n.c.network.CloseAll(n.host)
			return "cannot listen: " + err.Error()
		}
		n.process = p
		n.c.processes.Go(func() { n.run(machine.NewContext(ctx, m), p) })
		return ""
	})
	var err error
	select {
	case err = <-p.started:
	case <-time.After(waitLimit):
		err = context.DeadlineExceeded
	}
	n.c.mu.Lock()
	p.serving = err == nil
	n.c.mu.Unlock()
	if err != nil && !p.Dead() {
		n.c.fatalf("%s: %v does not start: %v", call, n, err)
	}
}

// newMachine opens the node's listeners. It requires c.mu.
func (n *Node) newMachine(p *process) (m machine.Machine, err error) {
	m = machine.Machine{
		FS: p.Mount(n.disk, nil), Dial: p.Dial, BootID: "whippettest", Peers: n.c.network.Listen(joinHostPort(n.host, peerPort)),
		Attach: func(c machine.Controls) { p.controls = c }, JournalBytes: 1 << 20,
	}
	if m.Clients, err = n.c.listen(n.iggy); err == nil {
		m.Kafka, err = n.c.listen(n.kafka)
	}
	if err == nil && n.c.opts.registry {
		m.SchemaRegistry, err = n.c.listen(n.registry)
	}
	return m, err
}

func (c *Cluster) listen(e endpoint) (net.Listener, error) {
	if c.bridge == nil {
		return c.network.Listen(e.simulated), nil
	}
	// The port is reserved, but a child process that any test is starting holds a copy of the previous listener until it calls exec.
	for deadline := time.Now().Add(waitLimit); ; time.Sleep(pollInterval) {
		l, err := net.Listen("tcp", e.public)
		if err == nil {
			return c.bridge.Listen(e.simulated, l), nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return nil, err
		}
	}
}

// run runs the server until ctx ends.
func (n *Node) run(ctx context.Context, p *process) {
	defer close(p.exited)
	log := slog.New(slog.DiscardHandler)
	if n.c.opts.log {
		log = slog.New(slog.NewTextHandler(processLog{p, n.c.t.Output()}, nil)).With("self", n.id)
	}
	s, err := server.Start(ctx, n.config, n.c.opts.forServer(log)...)
	if p.started <- err; err != nil {
		return
	}
	select {
	case <-ctx.Done():
	case err := <-s.Failed():
		if !p.Dead() {
			n.c.t.Errorf("whippettest: %v has stopped by itself: %v", n, err)
		}
	}
	if !p.Dead() {
		ctx = context.Background() // a killed server has nothing to wait for
	}
	if err := s.Close(ctx); err != nil && !p.Dead() {
		n.c.t.Errorf("whippettest: shut down %v: %v", n, err)
	}
}

// awaitShutdown waits for a process that was told to terminate. It reports false if the node was killed meanwhile.
func (n *Node) awaitShutdown(p *process) bool {
	n.c.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(waitLimit):
		n.c.fatalf("Restart: %v has not shut down after %v", n, waitLimit)
	}
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.process != p {
		return false
	}
	n.kill()
	return true
}

// kill ends the node's process, if any. It requires c.mu.
func (n *Node) kill() {
	if p := n.process; p != nil {
		n.process, n.disk = nil, p.Kill(n.disk)
		p.terminate()
		n.setPaused(false) // so that the other ends see their connections close
	}
}

// processLog drops what a killed server logs while it closes.
type processLog struct {
	p *process
	w io.Writer
}

func (l processLog) Write(b []byte) (int, error) {
	if l.p.Dead() {
		return len(b), nil
	}
	return l.w.Write(b)
}
