package localnode

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Config says what to start.
type Config struct {
	Executable string // the whippet program
	Dir        string // where the node's files are; it is made
	Name       string
	Address    string // host:port to listen on; port 0 takes a free one
	HTTP       string // the same for HTTP; empty = the server's default, and none when another process has that
	Settings   string // more lines for the configuration file
	// Command replaces the server's arguments, for other programs that serve the protocol: it is given data directory,
	// address and ready file, in this order, as the values of --data, --address and --ready-file.
	Command []string
	Flags   []string // more flags, behind all others
}

// How long a start and a stop may take. A start is long when there is much to recover.
const (
	startLimit = 5 * time.Minute
	stopLimit  = 60 * time.Second
	lookEvery  = 2 * time.Millisecond
)

// Node is a started process.
type Node struct {
	cfg     Config
	dir     string
	args    []string
	replica bool     // of a cluster
	process *Process // the last that was started from here; nil = none
	at      Addresses
	number  int      // in a cluster
	ports   ownPorts // in a cluster that it did not found
}

// Addresses are where a node listens for clients, "host:port"; empty = it does not offer the transport.
type Addresses struct {
	TCP       string `json:"tcp"`
	HTTP      string `json:"http"`
	QUIC      string `json:"quic"`
	WebSocket string `json:"websocket"`
	Kafka     string `json:"kafka"`

	SchemaRegistry string `json:"schema_registry,omitempty"`
}

// ready is what the node itself writes; other fields are for other readers.
type ready struct {
	PID int `json:"pid"`
	Addresses
}

// Start starts the node and returns when it accepts requests.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	n, err := newNode(cfg)
	if err != nil {
		return nil, err
	}
	if err := n.free(); err != nil {
		return nil, err
	}
	if len(cfg.Command) > 0 {
		if err := os.MkdirAll(n.Data(), 0o755); err != nil {
			return nil, fmt.Errorf("start a node: %w", err)
		}
		n.args = append(n.args, cfg.Command...)
		n.args = append(n.args, "--data", n.Data(), "--address", cfg.Address, "--ready-file", n.path(".ready"))
	} else {
		if err := n.configure(cfg.Address, cfg.HTTP); err != nil {
			return nil, err
		}
		n.args = []string{
			"server", "--config", n.path(".toml"), "--data", n.Data(), "--with-default-root-credentials",
			"--ready-file", n.path(".ready"),
		}
	}
	n.args = append(n.args, cfg.Flags...)
	if err := n.Relaunch(ctx); err != nil {
		return nil, err
	}
	http := cfg.HTTP
	if http != "" {
		http = n.at.HTTP
	}
	if len(cfg.Command) == 0 && (n.at.TCP != cfg.Address || http != cfg.HTTP) {
		// A free port was taken: a restart must come back on the same one.
		if err := n.configure(n.at.TCP, http); err != nil {
			return nil, errors.Join(err, n.Stop())
		}
	}
	return n, nil
}

// newNode prepares a node and its directory.
func newNode(cfg Config) (*Node, error) {
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("start a node: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("start a node: %w", err)
	}
	return &Node{cfg: cfg, dir: dir}, nil
}

// free reports as an error that a process of an earlier start still runs.
func (n *Node) free() error {
	pid := n.find()
	if pid == 0 {
		return nil
	}
	return &RunningError{Dir: n.dir, Names: []string{n.cfg.Name}, PIDs: []string{strconv.Itoa(pid)}}
}

// Running reports as a RunningError which of the nodes of a directory still run.
func Running(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return fmt.Errorf("look for running nodes: %w", err)
	}
	all := &RunningError{Dir: dir}
	for _, i := range Used(dir) {
		n := &Node{cfg: Config{Name: NodeName(i)}, dir: dir}
		var running *RunningError
		if errors.As(n.free(), &running) {
			all.Names, all.PIDs = append(all.Names, running.Names...), append(all.PIDs, running.PIDs...)
		}
	}
	if len(all.Names) > 0 {
		return all
	}
	return nil
}

// RunningError says that nodes of an earlier start still run.
type RunningError struct {
	Dir         string
	Names, PIDs []string
}

// Error names the processes and what to do.
func (e *RunningError) Error() string {
	runs, as, them := "runs", "process", "it"
	if len(e.Names) > 1 {
		runs, as, them = "run", "processes", "them"
	}
	return fmt.Sprintf("%s of %s %s already, as %s %s: end %s with \"kill %s\", or use another directory",
		strings.Join(e.Names, ", "), e.Dir, runs, as, strings.Join(e.PIDs, ", "), them, strings.Join(e.PIDs, " "))
}

// Relaunch starts the process again after it has ended, with the same data and address. It returns once the node accepts connections.
func (n *Node) Relaunch(ctx context.Context) error {
	if err := os.Remove(n.path(".ready")); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("start a node: %w", err)
	}
	var env []string
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "IGGY_") && !strings.HasPrefix(v, "WHIPPET_") {
			env = append(env, v) // a restart from another shell must find the same configuration
		}
	}
	p, err := Launch(Program{Executable: n.cfg.Executable, Args: n.args, Env: env, Log: n.Log(), Detached: true})
	if err != nil {
		return fmt.Errorf("start a node: %w", err)
	}
	n.process = p
	return n.await(ctx)
}

// configure writes the configuration file.
func (n *Node) configure(address, http string) error {
	if http != "" {
		http = fmt.Sprintf("http.address = %q\n", http)
	}
	// The password is public, so other pages in the user's browser must not be able to log in.
	text := fmt.Sprintf("# Written at each start by the program that started this node.\nhttp.cors.enabled = false\n%stcp.address = %q\n%s",
		http, address, n.cfg.Settings)
	if err := os.WriteFile(n.path(".toml"), []byte(text), 0o600); err != nil {
		return fmt.Errorf("start a node: %w", err)
	}
	return nil
}

// await looks for the ready file.
func (n *Node) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	err := n.process.Await(ctx, func(ctx context.Context) error {
		return until(ctx, func() bool {
			r, err := n.ready()
			if err != nil || r.PID != n.PID() {
				return false
			}
			n.at = r.Addresses
			return true
		})
	})
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return errors.Join(fmt.Errorf("wait for %s to start: %w", n.name(), ctx.Err()), n.Stop())
	default:
		return fmt.Errorf("%s did not start (%w):\n%s", n.name(), err, n.tail())
	}
}

// until waits for a condition that nothing announces.
func until(ctx context.Context, holds func() bool) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for !holds() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
	return nil
}

func (n *Node) ready() (r ready, err error) {
	b, err := os.ReadFile(n.path(".ready"))
	if err == nil {
		err = json.Unmarshal(b, &r)
	}
	return r, err
}

func (n *Node) path(suffix string) string { return filepath.Join(n.dir, n.cfg.Name+suffix) }

// Data is the node's data directory.
func (n *Node) Data() string { return n.path("") }

// Log is the file with what the node prints.
func (n *Node) Log() string { return n.path(".log") }

// name is how messages call the node.
func (n *Node) name() string {
	if n.replica {
		return n.cfg.Name
	}
	return "the node"
}

// Name is the node's name, in a cluster that of the roster.
func (n *Node) Name() string { return n.cfg.Name }

// PID is the process that Start made.
func (n *Node) PID() int { return n.process.PID() }

// Address is where the node listens, "host:port".
func (n *Node) Address() string { return n.at.TCP }

// Addresses are those of all transports.
func (n *Node) Addresses() Addresses { return n.at }

// Process is the one that Start made.
func (n *Node) Process() *Process { return n.process }

// Restart is one line for a shell that starts the node in the background, needs no environment, and prints the new
// process id last.
func (n *Node) Restart() string {
	var b strings.Builder
	b.WriteString("nohup " + Quote(n.cfg.Executable))
	for _, a := range n.args {
		b.WriteString(" " + Quote(a))
	}
	return b.String() + " >> " + Quote(n.Log()) + " 2>&1 < /dev/null & echo $!"
}

// Stop asks the node to end and waits for it, whether it is the process that Start made or one that was restarted since.
func (n *Node) Stop() error {
	if pid := n.find(); pid != 0 && (n.process == nil || pid != n.PID()) {
		return n.stopRestarted(pid)
	}
	if n.process == nil {
		return nil // it was never started
	}
	if err := n.process.Stop(context.Background(), stopLimit); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", n.name(), err)
	}
	return nil
}

// stopRestarted stops a process that a shell has started: it is no child of this one, so its end can only be looked for.
func (n *Node) stopRestarted(pid int) error {
	if err := signal(pid, syscall.SIGTERM); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopLimit)
	defer cancel()
	if until(ctx, func() bool { return !n.isOurs(pid) }) == nil {
		return nil
	}
	_ = signal(pid, syscall.SIGKILL) // it may have ended just now
	return fmt.Errorf("%s (process %d) did not stop within %v and was killed", n.name(), pid, stopLimit)
}

// Kill ends the process that Start made at once, as a power cut of the process would.
func (n *Node) Kill() {
	_ = n.process.Kill() // it may have ended already
}

// find returns the ID of a running process of this node, or 0. The ready file cannot tell: a node writes it only after it has started.
func (n *Node) find() int {
	entries, _ := os.ReadDir("/proc") // other systems than Linux have none
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && pid != os.Getpid() && n.isOurs(pid) {
			return pid
		}
	}
	return 0
}

// isOurs reports whether a process was started for this very node: its arguments name the ready file.
func (n *Node) isOurs(pid int) bool {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
	return err == nil && bytes.Contains(b, []byte("\x00--ready-file\x00"+n.path(".ready")+"\x00"))
}

func signal(pid int, s syscall.Signal) error {
	p, err := os.FindProcess(pid)
	if err == nil {
		err = p.Signal(s)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal process %d: %w", pid, err)
	}
	return nil
}

// tail is the end of the log, to show why a node did not start.
func (n *Node) tail() string {
	f, err := os.Open(n.Log())
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // read only
	const most = 2000
	if st, err := f.Stat(); err == nil && st.Size() > most {
		if _, err := f.Seek(-most, io.SeekEnd); err != nil {
			return ""
		}
	}
	b, _ := io.ReadAll(f) // whatever there is
	return strings.TrimSpace(string(b))
}

// Quote makes one word of a shell line, left alone when it needs no quotes.
func Quote(s string) string {
	plain := s != "" && strings.IndexFunc(s, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_./:=,+@%", r))
	}) < 0
	if plain {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
