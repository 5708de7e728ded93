package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// announcement is both the request and the reply of an exchange: what the sender knows of its cluster. It is encoded as JSON.
type announcement struct {
	// Cluster is zero if the sender has none. Token then identifies its process.
	Cluster     [16]byte `json:"cluster"`
	Token       [16]byte `json:"token"`
	ClusterName string   `json:"cluster_name"`
	// Table is the encoded node table; empty if it is not seeded yet.
	Table    []byte    `json:"table,omitempty"`
	Sender   location  `json:"sender"`
	Settings []Setting `json:"settings,omitempty"`
	// ReplicaLimits are keyed by node ID.
	ReplicaLimits map[uint64]replicaLimit `json:"replica_limits,omitempty"`
	// Store is sent to a node without a cluster if a topic is tiered.
	Store *tier.Identity `json:"store,omitempty"`

	// Founding says that the sender's cluster has not been seen by all founders (founding.go).
	Founding bool `json:"founding,omitempty"`

	// AskQuorum requests HasQuorum, which says that the sender has just reached a metadata leader with a quorum (confirm_copy.go).
	AskQuorum bool `json:"ask_quorum,omitempty"`
	HasQuorum bool `json:"has_quorum,omitempty"`

	Join    *joinRequest `json:"join,omitempty"`
	Check   *joinRequest `json:"check,omitempty"` // asks only for the refusal that Join would get for its settings
	Refusal *joinRefusal `json:"refusal,omitempty"`
}

// location is the peer address of a running node, which may be newer than the one in the node table.
type location struct {
	Node       uint64 `json:"node"`
	Joined     uint64 `json:"joined"`
	Host       string `json:"host"`
	Port       uint16 `json:"port"`
	Configured bool   `json:"configured"`
}

func (l location) address() string { return net.JoinHostPort(l.Host, fmt.Sprint(l.Port)) }

// joinRequest asks to be added to the cluster, or to replace the node of the same name.
type joinRequest struct {
	Node       []byte     `json:"node"` // a metadata.AddNode
	Version    uint16     `json:"version"`
	Encryption Encryption `json:"encryption"`
	Settings   []Setting  `json:"settings,omitempty"`
}

// joinRequest describes this node as the process with the given token.
func (l *Local) joinRequest(token wire.U128) *joinRequest {
	add := metadata.AddNode{Directory: token, Name: l.Self.Name, Zone: l.Self.Zone, Endpoints: l.Self.Endpoints}
	return &joinRequest{Node: add.Append(nil), Version: metadata.Newest, Encryption: l.Encryption, Settings: l.Settings}
}

// Encryption is a node's configuration of encryption at rest.
type Encryption struct {
	Enabled bool     `json:"enabled"`
	Keys    []string `json:"keys"` // the IDs, beginning with the key that encrypts
}

// joinRefusal says why a node cannot join.
type joinRefusal struct {
	Reason    string `json:"reason"`
	Fatal     bool   `json:"fatal"`       // a retry cannot succeed
	NameInUse bool   `json:"name_in_use"` // a retry succeeds if the node of that name has just stopped
}

func (r *joinRefusal) Error() string { return r.Reason }

func (a *announcement) hasCluster() bool { return a.Cluster != [16]byte{} }

// table returns an empty table if the announcement has none that this release can read.
func (a *announcement) table() *metadata.NodeTable {
	if t, err := metadata.DecodeNodeTable(a.Table); err == nil {
		return t
	}
	return &metadata.NodeTable{}
}

func (a *announcement) encode() []byte {
	b, _ := json.Marshal(a) // all fields have an encoding
	return b
}

func tokenID(token [16]byte) wire.U128 { return wire.GetU128(token[:]) }

// exchanger sends one request to a peer address. *transport.Transport implements it.
type exchanger interface {
	Exchange(ctx context.Context, address string, request []byte) ([]byte, error)
}

// announce makes an exchange with the node at a peer or client address. Its errors tell the operator what to do.
func announce(ctx context.Context, t exchanger, address string, request *announcement) (*announcement, error) {
	b, err := t.Exchange(ctx, address, request.encode())
	if r, ok := errors.AsType[*transport.RefusedError](err); ok && r.Reason == transport.ReasonClientPort && r.Text != "" {
		host, _, _ := net.SplitHostPort(address)
		address = net.JoinHostPort(host, r.Text)
		b, err = t.Exchange(ctx, address, request.encode())
	}
	reply := new(announcement)
	if err == nil {
		err = json.Unmarshal(b, reply)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, explainExchange(err))
	}
	return reply, nil
}

func explainExchange(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return err
	}
	if r, ok := errors.AsType[*transport.RefusedError](err); ok {
		switch r.Reason {
		case transport.ReasonProof, transport.ReasonVersion:
			return &joinRefusal{Reason: r.Text, Fatal: true}
		case transport.ReasonClientPort:
			return errors.New("it is a standalone node: restart it with cluster.enabled = true and the cluster's secret")
		}
		err = errors.New("the port uses another protocol")
	}
	return fmt.Errorf("%w; expected the TCP address of a node or, with TLS, its peer address (cluster.address or "+
		"ports.tcp_replica) and the same cluster.tls settings", err)
}

// resolveSeeds returns one address for each host that the seeds name. A name that does not exist names none, which notFound reports.
func resolveSeeds(ctx context.Context, seeds []string) (addresses []string, notFound error) {
	for _, seed := range seeds {
		host, port, _ := net.SplitHostPort(config.SeedAddress(seed)) // the configuration was validated
		hosts := []string{host}
		if _, err := netip.ParseAddr(host); err != nil && !strings.EqualFold(host, "localhost") {
			found, err := dial.Lookup(ctx, host)
			if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
				hosts, notFound = nil, err
			} else if len(found) > 1 {
				hosts = nil
				for _, ip := range found {
					hosts = append(hosts, ip.String())
				}
			}
		}
		for _, h := range hosts {
			addresses = append(addresses, net.JoinHostPort(h, port))
		}
	}
	return addresses, notFound
}
