package admin

import (
	"errors"
	"log/slog"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Config has the parts of the node on which the commands work.
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Peers    cluster.Peers
	Clock    clock.Clock
	Logger   *slog.Logger

	// KafkaPartitions is the default number of partitions of a topic that is created by its Kafka name; 0 = 1.
	KafkaPartitions int
	// KafkaTopicConfigs are the default configs of such a topic.
	KafkaTopicConfigs map[string]string
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct{ cfg Config }

// New registers the commands with the broker, which must not have connections yet.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.registerACLs()
	s.registerQuotas()
	s.registerKafkaTopics()
	s.registerKafkaGroups()
	return s
}

// partition returns a partition of t, whether or not this node has a replica.
func (s *Service) partition(t *metadata.Topic, mp metadata.Partition) *route.Partition {
	return s.cfg.Router.Partition(store.KeyOf(t, mp))
}

// coarse gives a refusal a code that all clients know.
func coarse(err error) error {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return &wire.Refusal{Code: command.Coarse(refusal.Code), Reason: refusal.Reason}
	}
	return err
}
