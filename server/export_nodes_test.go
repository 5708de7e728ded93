package server

import (
	"context"

	"github.com/whippetmq/whippet/internal/metadata"
)

// Catalog returns the node's metadata.
func (s *Server) Catalog() *metadata.Catalog { return s.machine.Catalog() }

// Condition returns what the node reports as its readiness.
func (s *Server) Condition() string { return s.broker.Readiness().String() }

// Drain starts the removal of a node.
func (s *Server) Drain(ctx context.Context, name string, dead bool) error {
	n := s.Catalog().NodeTable().ByName(name)
	return s.commitAsNode(ctx, metadata.OpDrainNode, (&metadata.DrainNode{ID: n.ID, Joined: n.Joined, Dead: dead}).Append(nil))
}

// ForwardedRequests returns how many forwarded requests succeeded, and how many have an unknown outcome.
func (s *Server) ForwardedRequests() (succeeded, unknown uint64) {
	return s.router.Counters.Forwarded.Load(), s.router.Counters.ForwardUnknown.Load()
}
