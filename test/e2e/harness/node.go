package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

// stopLimit limits the graceful shutdown of a node. The server's own limit is slightly above 10 s.
const stopLimit = Patience

// Node is one node of a cluster: a process, its data directory and its log. Its methods may be called concurrently, but
// starting and stopping is the business of one goroutine.
type Node struct {
	Index int
	Name  string
	Dir   string // its data directory

	// Set has keys of this node's own configuration, over Options.Set; EditRoster changes what it believes of a node. They
	// hold from the next start on: for nodes that are configured wrong.
	Set        map[string]string
	EditRoster func(*RosterEntry)
	// Build is the binary that it runs from the next start on; "" = that of the options.
	Build Build
	// Wrapper is a command that is given the binary and its arguments, and replaces itself with it.
	Wrapper []string

	cluster *Cluster
	direct  string
	log     string // path

	unlisted bool // a member of a cluster that is not in cluster.nodes
	joins    bool // it has the other nodes as seeds

	mu      sync.Mutex
	process *process // nil = not running
	died    error    // the process ended unexpectedly
	leaving bool     // it may end because it was removed from the cluster

	// adminMu guards admin, and is held while the node answers: mu is not, so that a node that does not answer can still
	// be killed.
	adminMu sync.Mutex
	admin   *Raw
}

// process is one life of a node.
type process struct {
	*localnode.Process
	ended  chan struct{} // closed when the node has taken note of its end
	told   bool          // it was told to end; guarded by the node's mutex
	paused bool          // likewise
}

// Addr is what clients connect to: the node's proxy, or the node.
func (n *Node) Addr() string {
	if p := n.cluster.proxies; p != nil {
		return p[n.Index].Addr()
	}
	return n.direct
}

// Direct is the node's own address, behind its proxy.
func (n *Node) Direct() string { return n.direct }

// Get answers with the body of a page that the node serves over HTTP, an error when its status is not 200. It needs Options.HTTP.
// It sends the http.metrics.token of Options.Set.
func (n *Node) Get(ctx context.Context, path string) (string, error) {
	url := fmt.Sprintf("http://127.0.0.1:%d%s", n.cluster.ports.http(n.Index), path)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return "", err
	}
	req.Close = true // the node may go
	if token, err := strconv.Unquote(n.cluster.Options.Set["http.metrics.token"]); err == nil {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, res.Status, body)
	}
	return string(body), err
}

// HTTPAddr is where the node serves HTTP, with Options.HTTP.
func (n *Node) HTTPAddr() string { return fmt.Sprintf("127.0.0.1:%d", n.cluster.ports.http(n.Index)) }

// Proxy in front of the node; nil without Options.Proxies.
func (n *Node) Proxy() *Proxy {
	if n.cluster.proxies == nil {
		return nil
	}
	return n.cluster.proxies[n.Index]
}

// Start starts the node's process and does not wait until it is ready.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process != nil {
		return fmt.Errorf("%s runs already", n.Name)
	}
	config, err := n.cluster.writeConfig(n)
	if err != nil {
		return fmt.Errorf("configuration of %s: %w", n.Name, err)
	}
	args := []string{"server", "--config", config, "--data", n.Dir}
	if n.cluster.Options.Nodes > 1 && !n.unlisted {
		args = append(args, "--replica-id", fmt.Sprint(n.Index))
	}
	o := &n.cluster.Options
	launched, err := launch(cmp.Or(n.Build, o.build()), n.Wrapper, n.log, append(args, o.Args...), o.environment())
	if err != nil {
		return fmt.Errorf("start %s: %w", n.Name, err)
	}
	p := &process{Process: launched, ended: make(chan struct{})}
	n.process = p
	n.cluster.wg.Go(func() { n.watch(p) })
	return nil
}

// launch starts a process of a binary that appends its output to a log.
func launch(build Build, wrapper []string, path string, args, env []string) (*localnode.Process, error) {
	binary, err := Binary(build)
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintf(log, "--- whippet %s\n", strings.Join(args, " "))
	if err := errors.Join(err, log.Close()); err != nil {
		return nil, err
	}
	env = append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + os.TempDir(),
		"IGGY_ROOT_USERNAME=" + Username, "IGGY_ROOT_PASSWORD=" + Password,
	}, env...)
	command := slices.Concat(wrapper, []string{binary}, args)
	return localnode.Launch(localnode.Program{Executable: command[0], Args: command[1:], Env: env, Log: path})
}

// watch waits for the end of a process.
func (n *Node) watch(p *process) {
	<-p.Done()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !p.told && !(n.leaving && strings.Contains(n.tail(reportLines), removalNotice)) {
		n.died = fmt.Errorf("%s ended although nobody told it to: %w", n.Name, p.WaitUnexpectedExit())
	}
	if n.process == p {
		n.process = nil
	}
	close(p.ended)
}

// Running reports whether the node's process lives, paused or not.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process != nil
}

// Paused reports whether the process is stopped by Pause.
func (n *Node) Paused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process != nil && n.process.paused
}

// PID of the process, 0 when there is none.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return 0
	}
	return n.process.PID()
}

// signal sends SIGSTOP or SIGCONT to the process, and notes what it means.
func (n *Node) signal(s syscall.Signal) (*process, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.process
	if p == nil {
		return nil, fmt.Errorf("%s does not run", n.Name)
	}
	p.paused = s == syscall.SIGSTOP
	if err := p.Signal(s); err != nil {
		return nil, fmt.Errorf("%s: %w", n.Name, err)
	}
	return p, nil
}

// end ends the process, if there is one, in a given way: that it ends is then no fault.
func (n *Node) end(how func(*localnode.Process) error) error {
	n.mu.Lock()
	p := n.process
	if p == nil {
		n.mu.Unlock()
		return nil
	}
	p.told = true
	n.mu.Unlock()
	err := how(p.Process)
	<-p.ended
	if err != nil {
		return fmt.Errorf("end %s: %w", n.Name, err)
	}
	return nil
}

// Kill ends the process at once (SIGKILL) and waits until it is gone. A node that does not run stays so.
func (n *Node) Kill() error { return n.end((*localnode.Process).Kill) }

// Stop shuts the process down gracefully (SIGTERM) and waits; it must exit with 0.
func (n *Node) Stop(ctx context.Context) error {
	if n.Paused() {
		if err := n.Resume(); err != nil {
			return err
		}
	}
	if n.adminMu.TryLock() { // the node would wait for Call's idle connection, which sends no pings
		n.dropAdmin()
		n.adminMu.Unlock()
	}
	return n.end(func(p *localnode.Process) error {
		if err := p.Stop(ctx, stopLimit); err != nil {
			return err
		}
		return p.Wait()
	})
}

// Pause stops the process without ending it (SIGSTOP) and waits until each of its threads stands; Resume lets it go on.
func (n *Node) Pause() error {
	p, err := n.signal(syscall.SIGSTOP)
	if err != nil {
		return err
	}
	tasks := fmt.Sprintf("/proc/%d/task", p.PID())
	return Until(context.Background(), Patience, n.Name+" to stand still", func(context.Context) error {
		threads, err := os.ReadDir(tasks)
		if err != nil {
			return err
		}
		for _, thread := range threads {
			stat, err := os.ReadFile(filepath.Join(tasks, thread.Name(), "stat"))
			if err != nil {
				continue // it ended meanwhile
			}
			// "pid (name) state …"; the name may hold anything.
			if i := strings.LastIndex(string(stat), ") "); i < 0 || stat[i+2] != 'T' {
				return ErrNotYet
			}
		}
		return nil
	})
}

// Resume ends Pause.
func (n *Node) Resume() error {
	_, err := n.signal(syscall.SIGCONT)
	return err
}

// Wipe empties the data directory of a node that does not run.
func (n *Node) Wipe() error {
	if n.Running() {
		return fmt.Errorf("%s runs: its data stays", n.Name)
	}
	if err := os.RemoveAll(n.Dir); err != nil {
		return err
	}
	return os.MkdirAll(n.Dir, 0o700)
}

// Backup copies the data directory of a node that does not run, for Restore.
func (n *Node) Backup(name string) error {
	if n.Running() {
		return fmt.Errorf("%s runs: a copy of its data would be torn", n.Name)
	}
	return os.CopyFS(n.backup(name), os.DirFS(n.Dir))
}

// Restore replaces the data directory of a stopped node with a copy.
func (n *Node) Restore(name string) error {
	if err := n.Wipe(); err != nil {
		return err
	}
	return os.CopyFS(n.Dir, os.DirFS(n.backup(name)))
}

func (n *Node) backup(name string) string {
	return filepath.Join(n.cluster.Options.Dir, n.Name+"-"+name)
}

// Log is what the node wrote so far, in all its lives.
func (n *Node) Log() string {
	b, err := os.ReadFile(n.log)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

// LogEnd is the size of the log: a position for WaitLog.
func (n *Node) LogEnd() int {
	info, err := os.Stat(n.log)
	if err != nil {
		return 0 // nothing was written yet
	}
	return int(info.Size())
}

// WaitLog waits until the log has a text behind a position; it gives the position behind the text.
func (n *Node) WaitLog(ctx context.Context, limit time.Duration, from int, text string) (int, error) {
	var at int
	err := Until(ctx, limit, fmt.Sprintf("%q in the log of %s", text, n.Name), func(context.Context) error {
		log := n.Log()
		i := strings.Index(log[min(from, len(log)):], text)
		if i < 0 {
			return ErrNotYet
		}
		at = from + i + len(text)
		return nil
	})
	return at, err
}

// tail is the end of the log, for failures.
func (n *Node) tail(lines int) string {
	f, err := os.Open(n.log)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	const most = 64 << 10
	if end, err := f.Seek(0, io.SeekEnd); err == nil {
		_, _ = f.Seek(max(0, end-most), io.SeekStart) // at worst the tail is read from the end: nothing
	}
	b, err := io.ReadAll(f)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// alarms are what no log may have: the marks of a crash or of a data race.
var alarms = []string{"WARNING: DATA RACE", "panic: ", "fatal error: ", "goroutine stack exceeds"}

// Fault is what went wrong with the node whatever the test looked at.
func (n *Node) fault() error {
	n.mu.Lock()
	died := n.died
	n.mu.Unlock()
	log := n.Log()
	for _, a := range alarms {
		if i := strings.Index(log, a); i >= 0 {
			return errors.Join(died, fmt.Errorf("the log of %s has %q:\n%s", n.Name, a, log[i:min(len(log), i+6000)]))
		}
	}
	return died
}

// Call asks the node something as the root user, past its proxy. It is for questions and for commands that may be
// repeated: it replays a request after a transient error, and when the connection is lost it asks once more on a new one.
func (n *Node) Call(ctx context.Context, req wire.Request, into wire.Reply) error {
	n.adminMu.Lock()
	defer n.adminMu.Unlock()
	for attempt := 0; ; attempt++ {
		fresh := n.admin == nil
		if fresh {
			r, err := n.login(ctx)
			if err != nil {
				return fmt.Errorf("sign in to %s: %w", n.Name, err)
			}
			n.admin = r
		}
		err := n.admin.Complete(ctx, req, into)
		var code wire.ErrorCode
		if err == nil || errors.As(err, &code) && code != wire.ErrUnauthenticated && code != wire.ErrStaleClient {
			return err
		}
		n.dropAdmin()
		if fresh || attempt > 0 || ctx.Err() != nil {
			return err
		}
	}
}

// dropAdmin ends the connection of Call. Caller holds adminMu.
func (n *Node) dropAdmin() {
	if n.admin != nil {
		n.admin.Close()
		n.admin = nil
	}
}
