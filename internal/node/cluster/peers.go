package cluster

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/config"
)

// Peers is a node's view of the cluster, which may have no other nodes. Mesh implements and documents it.
type Peers interface {
	Self() uint64
	Others() []uint64
	Node(id uint64) health.Node
	Standing(MetadataReplica) Standing
	Relayed(node uint64) bool
	Starts(node uint64) uint64
	Run(node uint64) uint64
	Name(node uint64) string
	Find(name string) uint64
	Call(to uint64, r *Request, done func(*Reply, error))
	Ask(ctx context.Context, to uint64, r *Request) (*Reply, error)
}

// Standalone returns the mesh of a cluster of one. It is never started.
func Standalone(node string) *Mesh { return New(Config{Nodes: []config.Node{{Name: node}}}) }

// NodeIDs converts replica ids to node ids.
func NodeIDs(replicaIDs []uint8) []uint64 {
	ids := make([]uint64, len(replicaIDs))
	for i, id := range replicaIDs {
		ids[i] = NodeID(id)
	}
	return ids
}
