package keeper

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
)

// Status is the state of the object store as the metadata leader sees it.
type Status struct {
	Location string // empty = none
	// Error is why tiering was last refused or, once a topic is tiered, why the last claim or collection failed.
	Error          string
	ForeignClaims  int
	MissingObjects int    // or corrupt, or archived
	LastCollection uint64 // node time in µs; 0 = none since the leader's election
}

// Status asks the metadata leader. It makes no request to the store.
func (k *Keeper) Status(ctx context.Context) (Status, error) {
	return statusCall.Call(ctx, k.cfg.Router, route.None{})
}

var statusCall = route.MetadataCall[route.None, Status]{Code: cluster.CodeStoreStatus, Effect: command.Read}

func (k *Keeper) serveStatus(context.Context, route.None) (Status, error) {
	status := k.LocalStatus()
	if !k.cfg.Store.Catalog().UsesObjectStore() {
		status.Error = cmp.Or(k.refusal.String(), status.Error)
	}
	for _, node := range k.cfg.Peers.Others() {
		if status.Error == "" && k.cfg.Peers.Node(node).Faults().Has(health.NoObjectStore) {
			status.Error = fmt.Sprintf("node %q cannot use the object store; `whippet cluster health` shows the cause", k.cfg.Peers.Name(node))
		}
	}
	return status, nil
}

// LocalStatus does not wait. On other nodes than the metadata leader it has only the location.
func (k *Keeper) LocalStatus() (status Status) {
	if k.bucket != nil {
		status.Location = k.bucket.Location()
	}
	if d := k.duties.Load(); d != nil {
		status.Error, status.ForeignClaims = cmp.Or(d.renewalError.String(), d.collectError.String()), d.claims.foreignCount()
		status.Error = cmp.Or(status.Error, d.pointError.String())
		status.MissingObjects, status.LastCollection = d.collector.report()
	}
	return status
}

// lastError is the outcome of the latest attempt.
type lastError struct{ err atomic.Pointer[error] }

func (l *lastError) set(err error) { l.err.Store(&err) }

// String returns "" after a success.
func (l *lastError) String() string {
	if err := l.err.Load(); err != nil && *err != nil {
		return (*err).Error()
	}
	return ""
}
