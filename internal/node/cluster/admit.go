package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// reservationTime is how long a name stays reserved for the process that was given it, which needs that time to connect.
const reservationTime = 5 * time.Second

// admissions keeps two processes from joining under one name at the same time.
type admissions struct {
	mu       sync.Mutex
	reserved map[string]reservation // by name
}

type reservation struct {
	process wire.U128
	until   time.Time
}

func (a *admissions) reserve(name string, process wire.U128, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.reserved, func(_ string, r reservation) bool { return !now.Before(r.until) })
	if r, ok := a.reserved[name]; ok && r.process != process {
		return false
	}
	if a.reserved == nil {
		a.reserved = map[string]reservation{}
	}
	a.reserved[name] = reservation{process, now.Add(reservationTime)}
	return true
}

func refuseForNow(format string, args ...any) *joinRefusal {
	return &joinRefusal{Reason: fmt.Sprintf(format, args...)}
}

func refuseForGood(format string, args ...any) *joinRefusal {
	return &joinRefusal{Reason: fmt.Sprintf(format, args...), Fatal: true}
}

// admit serves a request to join. If it returns nil, the current table has the node. Replacing a node changes nothing in the catalog, and
// so works without a quorum, which it may be needed to restore.
func (m *Membership) admit(ctx context.Context, request *joinRequest) *joinRefusal {
	add, err := metadata.DecodeAddNode(request.Node)
	if err != nil {
		return refuseForGood("malformed request: %v", err)
	}
	m.catchUp(ctx)
	cat := m.meta.Machine.Catalog()
	m.adopt(cat.NodeTable())
	t := m.table.Load()
	if refusal := checkCompatible(&m.local, cat.Version(), request, &add.Endpoints); refusal != nil {
		return refusal
	}
	known := t.ByName(add.Name)
	inUse := refuseForNow("a running node is already named %q: choose another name with --name", add.Name)
	inUse.NameInUse = true
	if known != nil && m.mesh.Node(NodeID(known.ID)).Responds() {
		return inUse
	}
	if known == nil {
		if err := t.CheckAdd(add); err != nil {
			return &joinRefusal{Reason: err.Error(), Fatal: t.Seeded()}
		}
	}
	address := peerAddress(&add.Endpoints)
	if reply, err := announce(ctx, m.mesh.t.Load(), address, &announcement{}); err != nil || tokenID(reply.Token) != add.Directory {
		return refuseForNow("%s cannot reach this node at %s: set cluster.address to an address that the other nodes can connect to",
			m.local.Self.Name, address)
	}
	if !m.joins.reserve(add.Name, add.Directory, time.Now()) {
		return inUse
	}
	if known != nil {
		return nil
	}
	if err := m.meta.Commit(ctx, metadata.OpAddNode, request.Node); err != nil {
		return refuseForNow("the cluster could not add the node, and may have lost quorum: %v", err)
	}
	for {
		applied := m.meta.Group.Status().Applied
		if m.adopt(m.meta.Machine.Catalog().NodeTable()); m.table.Load().ByName(add.Name) != nil {
			return nil
		}
		if m.meta.Group.WaitApplied(ctx, applied+1) != nil {
			return refuseForNow("%s has not applied the addition yet", m.local.Self.Name)
		}
	}
}

// catchUp applies what the metadata leader has committed, if there is a leader. An outdated table could give a new node the identity of
// one that has been removed.
func (m *Membership) catchUp(ctx context.Context) {
	if m.meta.Group.Status().Leader != 0 {
		ctx, cancel := context.WithTimeout(ctx, checkLimit)
		defer cancel()
		m.meta.Sync(ctx)
	}
}

// checkCompatible returns why a node could not serve the data or the clients of a member's cluster.
func checkCompatible(member *Local, version uint16, request *joinRequest, e *metadata.Endpoints) *joinRefusal {
	ours, theirs := member.Encryption, request.Encryption
	switch {
	case request.Version < version:
		return refuseForGood("the cluster has version %d, but this release supports only up to %d: upgrade this node", version, request.Version)
	case ours.Enabled != theirs.Enabled:
		return refuseForGood("encryption.enabled: got %t, but it is %t on %s", theirs.Enabled, ours.Enabled, member.Self.Name)
	case theirs.Enabled && len(theirs.Keys) > 0 && !slices.Contains(ours.Keys, theirs.Keys[0]):
		return refuseForGood("encryption.key: this node would encrypt with key %s, which %s does not have", theirs.Keys[0], member.Self.Name)
	case member.Self.Endpoints.Ports.Kafka != 0 && e.Ports.Kafka == 0:
		return refuseForGood("kafka.address: must be set, because %s serves Kafka clients and they connect to every node", member.Self.Name)
	}
	for _, key := range ours.Keys {
		if !slices.Contains(theirs.Keys, key) {
			return refuseForGood("encryption.key: key %s of %s is missing", key, member.Self.Name)
		}
	}
	for _, k := range member.Self.Endpoints.Kafka {
		if !slices.ContainsFunc(e.Kafka, func(o metadata.KafkaEndpoint) bool { return o.Listener == k.Listener }) {
			return refuseForGood("kafka.listeners: listener %q of %s is missing", k.Listener, member.Self.Name)
		}
	}
	for _, d := range compareSettings(member.Settings, request.Settings) {
		if d.Required {
			return refuseForGood("%s: got %s, but it is %s on %s, and clients connect to every node", d.Key, d.theirs, d.Value, member.Self.Name)
		}
	}
	return nil
}
