package command

import (
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/wire"
)

// StandaloneCluster is the cluster name that every standalone node reports, and derives its id from.
const StandaloneCluster = "single-node"

// ClusterID derives the id of a cluster from its name.
func ClusterID(name string) wire.U128 {
	sum := xxh3.HashString128(name)
	return wire.U128{Lo: sum.Lo, Hi: sum.Hi}
}
