package server

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/whippetmq/whippet/internal/node/admin/topicadmin"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// controls implements machine.Controls.
type controls struct{ s *Server }

func (c controls) CheckReady() error {
	s := c.s
	for _, n := range s.mesh.Listed() {
		if !s.broker.Node(n.ReplicaID).Serving() {
			return fmt.Errorf("%s is unreachable", n.Name)
		}
	}
	if version := s.machine.Catalog().Version(); version < metadata.Newest {
		return fmt.Errorf("the cluster version is still %d", version)
	}
	if r := s.broker.ComputeReadiness(); r.String() != wire.NodeReady {
		return fmt.Errorf("replicas are not ready: %v", r)
	}
	return nil
}

func (c controls) Reaches(replica uint8) bool {
	return c.s.mesh.Node(cluster.NodeID(replica)).Responds()
}

func (c controls) CreateTopic(ctx context.Context, name string, partitions uint32) error {
	root := c.s.machine.Catalog().UserByID(metadata.RootUser)
	if root == nil {
		return wire.ErrTransientNotAccepted
	}
	conn := c.s.broker.ConnectKafka(netip.AddrPort{})
	defer conn.Close()
	if err := conn.LoginAnonymous(root.Name); err != nil {
		return err
	}
	access, err := conn.Access()
	if err != nil {
		return err
	}
	return c.s.admin.Topics.CreateNamedTopic(ctx, access, topicadmin.NewKafkaTopic{Name: name, Partitions: int(partitions), Factor: -1})
}

func (c controls) Partition(ctx context.Context, topic string, id int) (machine.Partition, error) {
	t, p, err := c.findPartition(ctx, topic, id)
	if err != nil {
		return machine.Partition{}, err
	}
	return machine.Partition{Leader: int(c.s.broker.KafkaLeader(t, p).Replica), Replicas: p.Members}, nil
}

func (c controls) Lead(ctx context.Context, topic string, id int) error {
	_, p, err := c.findPartition(ctx, topic, id)
	if err != nil {
		return err
	}
	return c.s.router.TransferPartition(ctx, p.Group(), c.s.self)
}

func (c controls) Commit(ctx context.Context, op wire.Operation, body []byte) error {
	return c.s.commitAsNode(ctx, op, body)
}

func (c controls) Parts() machine.Parts {
	s := c.s
	return machine.Parts{
		Config: s.cfg, FS: s.fs, Clock: s.clock, Memory: s.memory, Secrets: s.secrets, Logins: s.hasher.Queue(),
		Self: s.self, Mesh: s.mesh, Membership: s.membership, Host: s.host, Machine: s.machine, Metadata: s.metadata,
		Store: s.store, Router: s.router, Broker: s.broker, Admin: s.admin, Mirrors: s.mirrors, Queues: s.queues,
		Transactions: s.transactions, Upkeep: s.upkeep, Registry: s.registry, Gateway: s.gateway,
	}
}

// findPartition catches up with the metadata leader before it reports a partition as missing.
func (c controls) findPartition(ctx context.Context, topic string, id int) (*metadata.Topic, metadata.Partition, error) {
	for synced := false; ; synced = true {
		var err error
		switch t := c.s.machine.Catalog().KafkaTopic(topic); {
		case t == nil:
			err = wire.ErrTopicNameNotFound
		case id < 0 || id >= len(t.Partitions):
			err = wire.ErrPartitionNotFound
		default:
			return t, t.Partitions[id], nil
		}
		if synced {
			return nil, metadata.Partition{}, err
		}
		if !c.s.store.SyncMetadata(ctx) {
			return nil, metadata.Partition{}, wire.ErrTransientNotAccepted
		}
	}
}
