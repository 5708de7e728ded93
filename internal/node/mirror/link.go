package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Config is what mirrors use of their node. Fields without a default are required.
type Config struct {
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Queues   *queue.Service
	Upkeep   *upkeep.Service
	Peers    cluster.Peers
	Memory   *memory.Accounts
	Clock    clock.Clock
	Logger   *slog.Logger
	MaxBatch int // bytes of the largest batch, packed or unpacked
	Profiles source.Profiles
	Dial     source.Dialer      // nil = the machine's network
	AWS      source.AWSProvider // nil = none
	Audit    *audit.Log         // nil = none
}

// commit commits a metadata operation, and waits until this node has applied it.
func (c *Config) commit(ctx context.Context, op wire.Operation, body []byte) error {
	_, err := c.commitIndexed(ctx, op, body)
	return err
}

// commitIndexed is commit, and returns the operation's index in the metadata log.
func (c *Config) commitIndexed(ctx context.Context, op wire.Operation, body []byte) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	res := c.Router.Commit(ctx, &metadata.Command{Operation: op, Body: body})
	if res.Err != nil {
		return 0, res.Failure()
	}
	c.Store.AwaitMetadata(ctx, res.Index) // the operation has succeeded, even if this node lags
	return res.Index, nil
}

// changeTopics commits a change of each topic's mirror state. It changes none if the state of one is no longer that in topics.
func (c *Config) changeTopics(ctx context.Context, topics []*metadata.Topic, change func(*metadata.Topic, *metadata.TopicMirror)) error {
	var op metadata.SetMirrorTopics
	for _, t := range topics {
		next := *t.Mirror
		if change(t, &next); next != *t.Mirror {
			op.Changes = append(op.Changes, metadata.MirrorTopicChange{Stream: t.Stream, Topic: t.ID, Created: t.Created, Next: next})
		}
	}
	if len(op.Changes) == 0 {
		return nil
	}
	return c.commit(ctx, metadata.OpSetMirrorTopics, op.Append(nil))
}

// liveNodes returns this node, and then the others that are running.
func (c *Config) liveNodes() []uint64 {
	nodes := []uint64{c.Peers.Self()}
	for _, node := range c.Peers.Others() {
		if c.Peers.Node(node).Responds() {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// connect returns a new client of a mirror's source. With nil logins, it requests tokens of its own.
func (c *Config) connect(m *metadata.Mirror, logins *source.Logins) *source.Client {
	return source.New(source.Config{
		Profiles: c.Profiles, Profile: m.Profile, Bootstrap: m.Bootstrap, ClusterID: m.SourceCluster, Dial: c.Dial, Logins: logins, AWS: c.AWS,
	})
}

// link connects one node to the source of one mirror. It is immutable.
type link struct {
	*Config

	id      uint64
	name    string
	source  *source.Client
	running func(id uint64) *runningMirror // finds the node's other mirrors
}

// mirror returns the current catalog and the mirror in it, which is nil once it has been deleted.
func (l *link) mirror() (*metadata.Catalog, *metadata.Mirror) {
	cat := l.Store.Catalog()
	return cat, cat.MirrorByID(l.id)
}

// stopTopic ends the copying of a topic, unless its state has changed since t.
func (l *link) stopTopic(ctx context.Context, t *metadata.Topic, reason string) error {
	reason = strings.ToValidUTF8(fmt.Sprintf("%.500s", reason), "?")
	err := l.changeTopics(ctx, []*metadata.Topic{t}, func(_ *metadata.Topic, m *metadata.TopicMirror) {
		m.State, m.Reason = wire.MirrorStopped, reason
	})
	if err == nil {
		l.Logger.Error("mirror topic stopped", "mirror", l.name, "topic", t.Kafka.Name, "reason", reason)
	}
	return err
}
