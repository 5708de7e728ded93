package route

import "github.com/whippetmq/whippet/internal/cluster"

// Leader returns a group's leader and term as one value, for clients that do their own routing. It is zero if nothing is known.
func (r *Router) Leader(g Group) cluster.Hint {
	if !g.Running() {
		return cluster.Hint{}
	}
	return g.Leadership().Hint
}
