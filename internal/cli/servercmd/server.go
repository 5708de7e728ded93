package servercmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror/awslogin"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/objstore/s3"
	"github.com/whippetmq/whippet/server"
)

// Bounds of a server's start and stop. The stop is bounded by the server itself; this is for a server that hangs.
const (
	startLimit = 5 * time.Minute // a node may have much to recover
	stopLimit  = 45 * time.Second
)

// Cmd runs a node in this process.
type Cmd struct {
	Config      string   `name:"config" placeholder:"FILE" help:"Configuration file; overrides WHIPPET_CONFIG_PATH. Default: whippet.toml in the working directory, if it exists."`
	Data        *string  `name:"data" placeholder:"DIR" help:"Data directory; overrides the configuration key path (local_data)."`
	ReplicaID   *int     `name:"replica-id" placeholder:"N" help:"Replica ID of this node in cluster.nodes."`
	Join        []string `name:"join" placeholder:"ADDRESS" help:"Join the cluster of the node at ADDRESS (HOST or HOST:PORT) if the data directory is empty; overrides cluster.join. Repeatable. Set the cluster's secret in WHIPPET_CLUSTER_AUTH_SHARED_SECRET."`
	Name        string   `name:"name" placeholder:"NAME" help:"Name of this node in its cluster; overrides node.name. Default: the host name."`
	Zone        string   `name:"zone" placeholder:"ZONE" help:"Failure domain of this node; overrides node.zone."`
	Fresh       bool     `name:"fresh" short:"f" help:"Delete the node's data before starting. Fails if the directory is not a node's data directory."`
	DefaultRoot bool     `name:"with-default-root-credentials" help:"On first start, create the root user iggy with the password iggy, unless WHIPPET_ROOT_USERNAME and WHIPPET_ROOT_PASSWORD are set."`
	ResetRoot   bool     `name:"reset-root-password" help:"Reset the root password at startup to WHIPPET_ROOT_PASSWORD, or to a random password that is written to root.password in the data directory. In a cluster, use it on one node."`
	ListVars    bool     `name:"list-config-env-vars" help:"Print the environment variables that configure a node, and exit."`
	CheckConfig bool     `name:"check-config" help:"Validate the settings and the files that they name, and exit. Opens no port, and leaves the data directory alone."`
	HealthCheck bool     `name:"health-check" help:"In the container image: check that the container's node has started and is alive, and exit."`
	EnvFile     string   `name:"env-file" hidden:"" placeholder:"FILE" help:"Read FILE instead of .env."`
	ReadyFile   string   `name:"ready-file" hidden:"" placeholder:"FILE" help:"Write the node's addresses to FILE when it is ready."`
	Profile     string   `name:"cpu-profile" hidden:"" placeholder:"FILE" help:"Write a CPU profile to FILE on exit."`
}

// NodeInfo is a running node, as ready files describe it.
type NodeInfo struct {
	Name string `json:"name"`
	PID  int    `json:"pid"`
	localnode.Addresses
	Data string `json:"data"`
	// Restart is one shell line that starts this node in the background and prints its process id last.
	Restart string `json:"restart"`
}

// Run runs the node until the process is told to stop.
func (c *Cmd) Run(inv *core.Invocation) (err error) {
	if c.ListVars {
		names := config.Variables()
		if core.Interactive(inv.Stdout) && inv.Name != core.IggyName { // scripts get the prefix that they know
			for i, name := range names {
				names[i] = config.OwnName(name)
			}
		}
		_, err := fmt.Fprintln(inv.Stdout, strings.Join(names, "\n"))
		return err
	}
	if c.HealthCheck {
		return checkContainerHealth(inv)
	}
	if c.Data != nil && *c.Data == "" {
		// A variable of a script that is not set; the default directory is not what was meant, least of all with --fresh.
		return core.BadUsage("--data must not be empty")
	}
	if c.Join != nil && strings.TrimSpace(strings.Join(c.Join, "")) == "" {
		return core.BadUsage("--join must not be empty") // the node would start on its own
	}
	stopProfile, err := StartProfile(c.Profile)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopProfile()) }()
	server.TuneRuntime()
	options := server.LoadOptions{File: c.Config, ReplicaID: c.ReplicaID, Fresh: c.Fresh, DefaultRoot: c.DefaultRoot, ResetRoot: c.ResetRoot}
	options.Join, options.Name, options.Zone = c.Join, c.Name, c.Zone
	if c.Data != nil {
		options.Data = *c.Data
	}
	if c.EnvFile != "" {
		options.Environ = append(os.Environ(), "WHIPPET_ENV_PATH="+c.EnvFile)
	}
	cfg, report, err := server.LoadConfig(options)
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	if c.CheckConfig {
		return checkConfig(inv, cfg, report)
	}
	if err := checkDataDir(cfg); err != nil {
		return err
	}
	report.Log(slog.New(server.LogHandler(cfg, inv.Stdout)))
	display, err := inv.BoolVariable("IGGY_DISPLAY_CONFIG")
	if err != nil {
		return err
	}
	if display {
		_, _ = fmt.Fprintln(inv.Stdout, cfg.Show())
	}
	if err = serve(inv, cfg, c.writeReadyFile); errors.Is(err, cluster.ErrSuperseded) {
		cfg.Fresh = false // it would delete the record that makes the node a replacement
		err = serve(inv, cfg, c.writeReadyFile)
	}
	return err
}

// checkConfig prints the warnings that a start would log, such as those about unknown keys.
func checkConfig(inv *core.Invocation, cfg *server.Config, report *server.LoadReport) error {
	report.Log(slog.New(slog.NewTextHandler(inv.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
	_, err := objectStoreOptions(inv.Ctx, cfg)
	err = errors.Join(server.CheckConfig(cfg), err)
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	inv.Out.Done(struct {
		Valid bool `json:"valid"`
	}{true}, "The configuration is valid.")
	return nil
}

func checkDataDir(cfg *server.Config) error {
	if localnode.IsNodesDir(cfg.Path) {
		return fmt.Errorf("%s was created by \"whippet up\": start it with \"whippet up --data %s\", or choose another directory with --data",
			cfg.Path, localnode.Quote(cfg.Path))
	}
	if config.InImage(cfg) {
		return checkVolume(cfg.Path)
	}
	return nil
}

func (c *Cmd) writeReadyFile(info NodeInfo) error {
	if c.ReadyFile == "" {
		return nil
	}
	if err := WriteJSONFile(c.ReadyFile, info); err != nil {
		return fmt.Errorf("write the ready file: %w", err)
	}
	return nil
}

// serve runs a node until it is told to stop, or fails.
func serve(inv *core.Invocation, cfg *server.Config, started func(NodeInfo) error) error {
	startCtx, cancel := context.WithTimeout(inv.Ctx, startLimit)
	defer cancel()
	srv, err := StartServer(startCtx, cfg, inv.Version)
	if err != nil {
		if inv.Ctx.Err() != nil {
			return nil // told to stop while it started
		}
		return fmt.Errorf("start the node: %w", err)
	}
	info := NodeInfo{PID: os.Getpid(), Addresses: localnode.Addresses(srv.Bound())}
	if info.Data, err = filepath.Abs(cfg.Path); err == nil {
		defer describeToContainer(inv, cfg, info)()
		err = started(info)
	}
	if err != nil && inv.Ctx.Err() == nil {
		return errors.Join(err, stop(srv, cfg))
	}
	select {
	case <-inv.Ctx.Done():
		return stop(srv, cfg)
	case err := <-srv.Failed():
		if errors.Is(err, server.ErrRemoved) {
			return stop(srv, cfg) // it has logged why, and a supervisor must not restart it
		}
		return errors.Join(fmt.Errorf("the node must be restarted: %w", err), stop(srv, cfg))
	}
}

// takeOver is how long a start waits for address and directory while a process that was just killed still holds them:
// the kernel frees both a moment after the process is gone for others.
const takeOver = 2 * time.Second

// objectStoreOptions reads the AWS configuration if tiered storage is in S3. It sends no request.
func objectStoreOptions(ctx context.Context, cfg *server.Config) ([]server.Option, error) {
	if !cfg.Tiered.InS3() {
		return nil, nil
	}
	objects, err := s3.Open(ctx, cfg.Tiered.Location, s3.Options{})
	if err != nil {
		return nil, fmt.Errorf("tiered.location: %w", err)
	}
	return []server.Option{server.WithObjectStore(objects)}, nil
}

func StartServer(ctx context.Context, cfg *server.Config, release string) (*server.Server, error) {
	options, err := objectStoreOptions(ctx, cfg)
	if err != nil {
		return nil, err
	}
	options = append(options, server.WithRelease(release), server.WithAWSCredentials(awslogin.Credentials))
	deadline := time.Now().Add(takeOver)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		srv, err := server.Start(ctx, cfg, options...)
		var locked *vfs.LockedError
		busy := errors.Is(err, syscall.EADDRINUSE) || errors.As(err, &locked)
		if !busy || time.Now().After(deadline) {
			return srv, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-tick.C:
		}
	}
}

func stop(srv *server.Server, cfg *server.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), cfg.Cluster.ShutdownWait+stopLimit)
	defer cancel()
	if err := srv.Close(ctx); err != nil {
		return fmt.Errorf("stop the node: %w", err)
	}
	return nil
}

// WriteJSONFile replaces a file with a JSON document atomically, so that a process that waits for it never reads a partial file.
func WriteJSONFile(path string, v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // gone already after the rename
	_, err = f.Write(b.Bytes())
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
