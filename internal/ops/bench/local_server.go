package bench

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// LocalServer runs a server, or the floor, as a separate process in its own directory.
type LocalServer struct {
	// Executable is the whippet program.
	Executable string
	// Floor starts the floor instead of a server.
	Floor bool
	// Dir holds data and logs; empty = a temporary directory that Stop removes.
	Dir string
	// Parent is where a temporary directory is made; empty = where the system keeps them.
	Parent string
	// Settings are more lines for the server's configuration file.
	Settings string
	// Transport to the server, of transports; "" = TCP.
	Transport string

	// Profile is where the process writes a CPU profile when it ends, "" = none.
	Profile string

	temporary bool
	node      *localnode.Node
}

// Start starts the process and waits until it accepts requests.
func (o *LocalServer) Start(ctx context.Context) (Target, error) {
	if o.Dir == "" {
		dir, err := os.MkdirTemp(o.Parent, "whippet-bench-")
		if err != nil {
			return Target{}, fmt.Errorf("create the benchmark directory: %w", err)
		}
		o.Dir, o.temporary = dir, true
	}
	cfg := localnode.Config{Executable: o.Executable, Dir: o.Dir, Name: o.name(), Address: "127.0.0.1:0",
		Settings: o.Settings + transports[o.Transport].settings}
	if o.Floor {
		cfg.Command = []string{"bench", "floor-server"}
	}
	if o.Profile != "" {
		cfg.Flags = append(cfg.Flags, "--cpu-profile", o.Profile)
	}
	node, err := localnode.Start(ctx, cfg)
	if err != nil {
		return Target{}, err
	}
	o.node = node
	options := client.Options{Addresses: []string{node.Address()}, Username: "iggy", Password: "iggy"}
	if t, ok := transports[o.Transport]; ok {
		options.Addresses, options.Transport = []string{t.address(node.Addresses())}, t.transport
		if t.secure {
			options.TLS = &client.TLSOptions{InsecureSkipVerify: true} // the certificate is made for this run
		}
	}
	return Target{Name: o.name(), PID: node.PID(), Data: node.Data(), Restart: o.restarter(), Options: options}, nil
}

func (o *LocalServer) name() string {
	if o.Floor {
		return "floor"
	}
	return "server"
}

// restarter stops the process and starts it again on the same data. The floor keeps nothing in memory but where its
// records are, so it is not restarted.
func (o *LocalServer) restarter() func(context.Context) (Target, error) {
	if o.Floor {
		return nil
	}
	return func(ctx context.Context) (Target, error) {
		if err := o.node.Stop(); err != nil {
			return Target{}, err
		}
		return o.Start(ctx)
	}
}

// Run does one run against a process that is started for it. Requests that fail are an error.
func (o *LocalServer) Run(ctx context.Context, p Plan, progress io.Writer) (res *Result, err error) {
	defer func() {
		if serr := o.Stop(); err == nil {
			err = serr
		}
	}()
	o.Transport = p.Transport
	t, err := o.Start(ctx)
	if err != nil {
		return nil, err
	}
	if res, err = Run(ctx, p, t, progress); err == nil {
		err = res.Err()
	}
	return res, err
}

// Kill ends the process at once; Start starts it again on the same data.
func (o *LocalServer) Kill() { o.node.Kill() }

// Stop ends the process and removes what was temporary.
func (o *LocalServer) Stop() error {
	var err error
	if o.node != nil {
		err = o.node.Stop()
	}
	if o.temporary {
		if e := os.RemoveAll(o.Dir); err == nil {
			err = e
		}
	}
	return err
}

// logFiles are the files of messages in a data directory, of a server or of the floor.
func logFiles(dir string) ([]string, error) {
	var out []string
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(path, ".log") &&
			!strings.Contains(path, string(filepath.Separator)+"metadata"+string(filepath.Separator)) {
			out = append(out, path)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("find the segment files: %w", err)
	}
	return out, nil
}

// sizeOfFiles is that of the files of messages, as far as they are there.
func sizeOfFiles(dir string) (n uint64) {
	files, err := logFiles(dir)
	if err != nil {
		return 0 // one went while it was looked for: the next look counts
	}
	for _, name := range files {
		if st, err := os.Stat(name); err == nil {
			n += uint64(st.Size())
		}
	}
	return n
}

// onOwn takes measurements on a dedicated node, with a connected client.
func onOwn(ctx context.Context, executable, parent string, measure func(Target, *client.Client) ([]Metric,
	error)) (out []Metric, err error) {
	own := &LocalServer{Executable: executable, Parent: parent}
	defer func() {
		if serr := own.Stop(); err == nil {
			err = serr
		}
	}()
	t, err := own.Start(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := dial(ctx, t.Options)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	return measure(t, conn)
}
