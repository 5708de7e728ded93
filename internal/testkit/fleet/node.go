package server

import (
	"context"
	"log/slog"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/gateway/tcp"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/objstore"
)

// fleetNode is a running server, with access to its parts.
type fleetNode struct {
	*Server
	machine.Controls
	machine.Parts

	Gateway *tcp.Gateway
}

// setup is what a node starts with besides its configuration.
type setup struct {
	machine.Machine

	options []Option
}

// setupOption changes the setup of a node that is about to start.
type setupOption func(*setup)

// withLogger is server.WithLogger.
func withLogger(log *slog.Logger) setupOption {
	return func(s *setup) { s.options = append(s.options, WithLogger(log)) }
}

// withObjectStore is server.WithObjectStore.
func withObjectStore(store objstore.Store) setupOption {
	return func(s *setup) { s.options = append(s.options, WithObjectStore(store)) }
}

// startOn starts a node that hashes passwords cheaply.
func startOn(ctx context.Context, m machine.Machine, cfg *Config, opts []setupOption) (*fleetNode, error) {
	s := setup{Machine: m, options: []Option{WithHasher(credential.Config{Cheap: true})}}
	for _, opt := range opts {
		opt(&s)
	}
	n := new(fleetNode)
	s.Attach = func(c machine.Controls) {
		n.Controls = c
		n.Parts = c.Parts()
		n.Gateway = n.Parts.Gateway.(*tcp.Gateway)
	}
	var err error
	n.Server, err = Start(machine.NewContext(ctx, s.Machine), cfg, s.options...)
	if err != nil {
		return nil, err
	}
	return n, nil
}
