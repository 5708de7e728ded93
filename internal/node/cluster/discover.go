package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

const (
	// foundingDelay is how long a sole founder listens for the gossip of a cluster that it belonged to before its directory was emptied.
	foundingDelay = 2*gossipInterval + retryInterval
	// nameWait is how long a name may be in use before the join fails.
	nameWait = 2 * reservationTime
)

// Discovery finds the cluster of a node whose directory is empty. It writes nothing, so a crash only repeats it: a node that was added
// before the crash then replaces itself.
type Discovery struct {
	Local

	ClusterName string // "" = any
	MayFound    bool   // the node is a founder
	Transport   transport.Config
	// CheckStore returns why this node cannot use the object store of a cluster with tiered topics.
	CheckStore func(context.Context, tier.Identity) error

	t      *transport.Transport
	token  [16]byte
	caller atomic.Pointer[string] // the address of a node that takes this one for its peer
}

// Run joins an existing cluster, or returns nil if the node is to start as a founder. Meanwhile it answers on the listeners, which it
// closes.
func (d *Discovery) Run(ctx context.Context, listeners ...net.Listener) (*nodedir.Membership, error) {
	_, _ = rand.Read(d.token[:]) // it never fails
	tc := d.Transport
	tc.Hello.Newest, tc.Exchange, tc.Logger = metadata.Newest, d.serveExchange, slog.New(slog.DiscardHandler)
	d.t = transport.NewGuest(tc)
	defer d.t.Close()
	for _, l := range listeners {
		d.t.Start(l)
	}
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	var last error
	for began, since := time.Now(), time.Now(); ; {
		joined, err := d.attempt(ctx)
		if err != nil && ctx.Err() == nil && (last == nil || last.Error() != err.Error()) {
			last, since = err, time.Now()
			if r, ok := errors.AsType[*joinRefusal](err); !ok || !r.Fatal {
				d.Logger.Warn("cannot join the cluster yet, retrying", "error", err)
			}
		}
		if r, ok := errors.AsType[*joinRefusal](err); ok && (r.Fatal || r.NameInUse && time.Since(since) >= nameWait) {
			return nil, err
		}
		if err == nil && (joined != nil || len(d.Founders) > 1 || time.Since(began) >= foundingDelay && d.caller.Load() == nil) {
			return joined, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, errors.Join(last, ctx.Err())
		}
	}
}

func (d *Discovery) serveExchange(_ context.Context, b []byte) []byte {
	var request announcement
	if json.Unmarshal(b, &request) == nil && request.hasCluster() && request.table().Seeded() {
		d.caller.Store(new(request.Sender.address()))
	}
	return (&announcement{Token: d.token}).encode()
}

// answer is the outcome of an exchange with an address.
type answer struct {
	*announcement

	address string
	err     error
}

// askAll asks the seeds and the other founders what they know.
func (d *Discovery) askAll(ctx context.Context) (_ []answer, notFound error) {
	addresses, notFound := resolveSeeds(ctx, d.Seeds)
	for _, f := range d.Founders {
		if f.Name != d.Self.Name {
			addresses = append(addresses, peerAddress(&f.Endpoints))
		}
	}
	if caller := d.caller.Load(); caller != nil {
		addresses = append(addresses, *caller)
	}
	answers := make([]answer, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			reply, err := announce(ctx, d.t, address, &announcement{Token: d.token})
			answers[i] = answer{reply, address, err}
		})
	}
	wg.Wait()
	return answers, notFound
}

// attempt returns neither a membership nor an error if nothing speaks against starting as a founder.
func (d *Discovery) attempt(ctx context.Context) (*nodedir.Membership, error) {
	answers, notFound := d.askAll(ctx)
	var newest *answer
	var failure error
	unseeded := false
	for _, a := range answers {
		switch r, refused := errors.AsType[*joinRefusal](a.err); {
		case a.err != nil:
			if failure == nil || refused && r.Fatal {
				failure = a.err
			}
		case !a.hasCluster():
		case d.ClusterName != "" && a.ClusterName != d.ClusterName:
			return nil, refuseForGood("cluster.name: got %q, but %s belongs to cluster %q", d.ClusterName, a.address, a.ClusterName)
		case newest != nil && (a.Cluster != newest.Cluster || a.table().Unrelated(newest.table())):
			return nil, refuseForGood("%s and %s belong to different clusters", newest.address, a.address)
		case !a.table().Seeded():
			unseeded = true
		case newest == nil || a.table().Index > newest.table().Index:
			newest = &a
		}
	}
	switch {
	case newest != nil:
		return d.join(ctx, newest)
	case unseeded && d.MayFound && len(d.Founders) > 1:
		return nil, nil // the cluster is being founded or upgraded, and its nodes are still those of cluster.nodes
	case unseeded:
		return nil, cmp.Or(failure, errors.New("the cluster accepts new nodes once all its founders have connected"))
	case d.MayFound:
		return nil, failure
	}
	return nil, cmp.Or(failure, notFound, errors.New("no node at the addresses in cluster.join belongs to a cluster"))
}

// join asks the node that gave an answer, which forwards an addition to the metadata leader.
func (d *Discovery) join(ctx context.Context, via *answer) (*nodedir.Membership, error) {
	// A replacement is not checked: the cluster may need it for a quorum while the store is down.
	if via.Store != nil && via.table().ByName(d.Self.Name) == nil {
		if err := d.CheckStore(ctx, *via.Store); err != nil {
			return nil, refuseForGood("the cluster has tiered topics, but this node cannot use their store: %v", err)
		}
	}
	reply, err := announce(ctx, d.t, via.address, &announcement{Token: d.token, Join: d.joinRequest(tokenID(d.token))})
	if err != nil {
		return nil, err
	} else if reply.Refusal != nil {
		return nil, reply.Refusal
	}
	n := reply.table().ByName(d.Self.Name)
	if n == nil {
		return nil, fmt.Errorf("%s: the node table does not list %q", via.address, d.Self.Name)
	}
	return &nodedir.Membership{
		Cluster: reply.Cluster, ClusterName: reply.ClusterName, Name: n.Name, Node: NodeID(n.ID), Joined: n.Joined,
		Replaced: n.Directory != tokenID(d.token), Table: reply.Table,
	}, nil
}
