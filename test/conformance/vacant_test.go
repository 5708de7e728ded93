package conformance

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// withoutReplicas is what `make conformance-proxy` asks for: rows that share a node run only through one that holds no replica.
var withoutReplicas = os.Getenv("WHIPPET_CONFORMANCE") == "proxy"

// vacantSample are the tests that do so in every run.
var vacantSample = []string{
	"TestA05PollTen/http", "TestI05BalancedSends/go", "TestK03MembersReadEachMessageOnce/go", "TestL06Purge/http",
}

// vacantNode is the metadata leader of three nodes whose topics have one replica. It is the leader because Iggy's clients move there.
type vacantNode struct {
	cluster *localnode.Cluster
	admin   *client.Client
	at      server.Bound
	name    string
	others  []string
}

var vacant struct {
	sync.Once
	vacantNode
	err error
}

// eachOnVacantNode runs a row through a node that holds no replica. The Go client does it with and without routing.
func eachOnVacantNode(t *testing.T, tool string, row func(*Session)) {
	t.Helper()
	if !withoutReplicas && (testing.Short() || !slices.Contains(vacantSample, t.Name())) {
		return
	}
	if vacant.Do(func() { vacant.err = vacant.start() }); vacant.err != nil {
		t.Fatal(vacant.err)
	}
	run := func(noRouting bool) {
		l := root()
		l.NoRouting = noRouting
		s := connect(t, tool, vacant.at, l)
		s.vacant = &vacant.vacantNode
		row(s)
	}
	if run(true); tool == "go" && withoutReplicas {
		run(false)
	}
}

func (v *vacantNode) start() (err error) {
	settings := "cluster.default_replication_factor = \"1\"\ncluster.auto_balance = false\n" + harness.StableSettings
	if v.cluster, err = startThree(filepath.Join(common.dir, "vacant"), settings); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	nodes, l := v.cluster.Nodes(), root()
	v.at, v.name, v.others = server.Bound(nodes[0].Addresses()), nodes[0].Name(), []string{nodes[1].Name(), nodes[2].Name()}
	if v.admin, err = client.New(client.Options{Addresses: []string{v.at.TCP}, Username: l.Username, Password: l.Password}); err != nil {
		return err
	}
	if err := v.admin.Connect(ctx); err != nil {
		return err
	}
	// Until the cluster has recorded its nodes, topics are created on all of them, and it knows no node by name.
	err = harness.Until(ctx, patience, "the cluster to record its nodes", func(ctx context.Context) error {
		err := v.admin.RemoveNode(ctx, wire.RemoveNode{Name: v.name, Undo: true})
		if errors.Is(err, client.ErrRefused) && strings.Contains(err.Error(), "is not being removed") {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return harness.Until(ctx, patience, v.name+" to lead", func(ctx context.Context) error { // it may not count as reachable yet
		_, err := v.admin.TransferLeader(ctx, wire.TransferLeader{Kind: wire.TransferMetadata, Target: v.name})
		return err
	})
}

func closeVacant() (err error) {
	if vacant.admin != nil {
		err = vacant.admin.Close()
	}
	if vacant.cluster != nil {
		err = errors.Join(err, vacant.cluster.Stop())
	}
	return err
}

// moveReplicasAway returns when the node holds no replica of a topic, or the topic has been deleted.
func (v *vacantNode) moveReplicasAway(s *Session, stream, topic ID) {
	s.Helper()
	s.Eventually("the replicas to leave "+v.name, func() bool {
		placement, err := v.admin.TopicPlacement(s.Context(), spell(stream), spell(topic))
		if errors.Is(err, client.ErrNotFound) {
			return true
		} else if err != nil {
			s.Fatal(err)
		}
		held := slices.DeleteFunc(placement.Partitions, func(p wire.PartitionPlacement) bool { return !slices.Contains(p.Replicas, v.name) })
		for _, p := range held {
			if len(p.Removing) > 0 {
				continue
			}
			if err := v.admin.MoveReplica(s.Context(), spell(stream), spell(topic), p.ID, v.name, v.others[p.ID%2]); err != nil {
				s.Logf("move partition %d: %v", p.ID, err)
			}
		}
		return len(held) == 0
	})
}
