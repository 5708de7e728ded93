package whippettest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/server"
)

// Credentials of the root user of a test node.
const (
	Username = "iggy"
	Password = "iggy"
)

// tieredDir is the object store of a single node, within its data directory.
const tieredDir = "tiered"

// Server is a running node.
type Server struct {
	t      testing.TB
	opts   options
	dir    string
	addr   string // "" before the first start
	kafka  string // likewise
	server *server.Server

	registry, registryURL string // "" if it is disabled
}

// Option changes a test node, or all nodes of a cluster.
type Option func(*options)

type options struct {
	dir    string
	log    bool
	change []func(*server.Config)
	store  objstore.Store

	registry bool
}

func (o *options) forServer(log *slog.Logger) []server.Option {
	return []server.Option{server.WithLogger(log), server.WithHasher(credential.Config{Cheap: true}), server.WithObjectStore(o.store)}
}

// WithConfig modifies the configuration before the node starts.
func WithConfig(change func(*server.Config)) Option {
	return func(o *options) { o.change = append(o.change, change) }
}

// WithDir stores the data in the given directory, which is not deleted. Use it to start a node on the data of an earlier one.
func WithDir(dir string) Option { return func(o *options) { o.dir = dir } }

// WithObjectStore sets the store of tiered topics. By default it is a directory that lasts as long as the nodes' data.
func WithObjectStore(store objstore.Store) Option { return func(o *options) { o.store = store } }

// WithSchemaRegistry starts the built-in schema registry on each node: see [Server.SchemaRegistryURL] and [Node.SchemaRegistryURL].
func WithSchemaRegistry() Option { return func(o *options) { o.registry = true } }

// WithLog shows the node's log in the test's output.
func WithLog() Option {
	return func(o *options) { o.log = true }
}

// Start runs a node until the test ends. If the node cannot start, the test fails immediately. It needs real time; inside a bubble of
// [testing/synctest], use [StartCluster].
func Start(t testing.TB, opts ...Option) *Server {
	t.Helper()
	s := &Server{t: t}
	for _, o := range opts {
		o(&s.opts)
	}
	if s.dir = s.opts.dir; s.dir == "" {
		s.dir = t.TempDir()
	}
	s.start()
	t.Cleanup(func() { s.Stop() })
	return s
}

func (s *Server) start() {
	s.t.Helper()
	cfg := server.DefaultConfig()
	cfg.Path, cfg.Tiered.Location = s.dir, tieredDir
	cfg.TCP.Address = cmp.Or(s.addr, "127.0.0.1:0")
	cfg.HTTP.Address, cfg.QUIC.Address, cfg.WebSocket.Address = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Kafka.AnonymousUser = Username
	cfg.Root.Username, cfg.Root.Password = Username, Password
	if s.opts.registry {
		cfg.SchemaRegistry.Address = cmp.Or(s.registry, "127.0.0.1:0")
	}
	for _, change := range s.opts.change {
		change(cfg)
	}
	if cfg.Kafka.Address == "" && !cfg.Cluster.Enabled { // a cluster has its ports in the roster
		cfg.Kafka.Address = cmp.Or(s.kafka, "127.0.0.1:0")
	}
	for _, address := range []*string{&cfg.TCP.Address, &cfg.Kafka.Address, &cfg.SchemaRegistry.Address} {
		if *address == "127.0.0.1:0" && !cfg.Cluster.Enabled {
			*address = testport.Reserve(s.t)
		}
	}
	log := slog.New(slog.DiscardHandler)
	if s.opts.log {
		log = slog.New(slog.NewTextHandler(s.t.Output(), nil))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	srv, err := server.Start(ctx, cfg, s.opts.forServer(log)...)
	if err != nil {
		s.t.Fatalf("whippettest: %v", err)
	}
	s.server, s.addr, s.kafka = srv, srv.Addr().String(), srv.Bound().Kafka
	s.registry = srv.Bound().SchemaRegistry
	s.registryURL = registryURL(cfg, s.registry)
	if err := os.MkdirAll(filepath.Join(cfg.Path, tieredDir), 0o750); err != nil { // only now: Fresh empties the data directory
		s.t.Errorf("whippettest: %v", err)
	}
}

// Stop shuts the node down gracefully before the test ends. It has no effect on a stopped node.
func (s *Server) Stop() {
	s.t.Helper()
	if s.server == nil {
		return
	}
	if err := s.server.Close(context.Background()); err != nil {
		s.t.Errorf("whippettest: %v", err)
	}
	s.server = nil
}

// Restart stops the node and starts it on the same data and address, so that
// its clients reconnect.
func (s *Server) Restart() {
	s.t.Helper()
	s.Stop()
	testport.AwaitClosed(s.addr)
	testport.AwaitClosed(s.kafka)
	testport.AwaitClosed(s.registry)
	s.start()
}

// Addr returns host:port of the TCP listener.
func (s *Server) Addr() string { return s.addr }

// KafkaAddr returns host:port of the Kafka listener, which stays the same across a Restart. Clients need no credentials there:
// they act as the root user.
func (s *Server) KafkaAddr() string { return s.kafka }

// SchemaRegistryURL returns a client's schema.registry.url, or "" without [WithSchemaRegistry]. It stays the same across a Restart, and
// needs no credentials.
func (s *Server) SchemaRegistryURL() string { return s.registryURL }

func registryURL(cfg *server.Config, address string) string {
	switch {
	case address == "":
		return ""
	case cfg.HTTP.TLS.Enabled:
		return "https://" + address
	}
	return "http://" + address
}

// Port returns the port of the TCP listener.
func (s *Server) Port() int { return s.server.Addr().(*net.TCPAddr).Port }

// URL returns the base URL of the HTTP API, or "" if it is disabled.
func (s *Server) URL() string {
	if a := s.server.HTTPAddr(); a != nil {
		return "http://" + a.String()
	}
	return ""
}

// Bound returns the addresses of all transports. An empty address means that the transport is disabled.
func (s *Server) Bound() server.Bound { return s.server.Bound() }

// Dir returns the data directory.
func (s *Server) Dir() string { return s.dir }

// ConnectionString returns a connection string for any Iggy client, with the root user's credentials.
func (s *Server) ConnectionString() string { return connectionString(s.Addr()) }

func connectionString(addresses string) string {
	return fmt.Sprintf("iggy://%s:%s@%s", Username, Password, addresses)
}
