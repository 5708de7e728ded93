package fleet

import (
	"context"
	"log/slog"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/gateway/tcp"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/server"
)

// Node is a running server, with access to its parts.
type Node struct {
	*server.Server
	machine.Controls
	machine.Parts

	Gateway *tcp.Gateway
}

// Setup is what a node starts with besides its configuration.
type Setup struct {
	machine.Machine

	options []server.Option
}

// Option changes the setup of a node that is about to start.
type Option func(*Setup)

// WithLogger is server.WithLogger.
func WithLogger(log *slog.Logger) Option {
	return func(s *Setup) { s.options = append(s.options, server.WithLogger(log)) }
}

// WithObjectStore is server.WithObjectStore.
func WithObjectStore(store objstore.Store) Option {
	return func(s *Setup) { s.options = append(s.options, server.WithObjectStore(store)) }
}

// startOn starts a node that hashes passwords cheaply.
func startOn(ctx context.Context, m machine.Machine, cfg *server.Config, opts []Option) (*Node, error) {
	s := Setup{Machine: m, options: []server.Option{server.WithHasher(credential.Config{Cheap: true})}}
	for _, opt := range opts {
		opt(&s)
	}
	n := new(Node)
	s.Attach = func(c machine.Controls) {
		n.Controls = c
		n.Parts = c.Parts()
		n.Gateway = n.Parts.Gateway.(*tcp.Gateway)
	}
	var err error
	n.Server, err = server.Start(machine.NewContext(ctx, s.Machine), cfg, s.options...)
	if err != nil {
		return nil, err
	}
	return n, nil
}
