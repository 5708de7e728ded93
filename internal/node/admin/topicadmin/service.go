// Package topicadmin creates, describes and configures topics by their Kafka names, and deletes records.
package topicadmin

import (
	"log/slog"

	"github.com/whippetmq/whippet/internal/node/admin/clusterstatus"
	"github.com/whippetmq/whippet/internal/node/admin/tieradmin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Logger   *slog.Logger
	Mirrors  *mirror.Service
	Upkeep   *upkeep.Service

	Status  *clusterstatus.Service
	Tiering *tieradmin.Service

	// KafkaPartitions is the default number of partitions of a topic that is created by its Kafka name; 0 = 1.
	KafkaPartitions int
	// KafkaTopicConfigs are the default configs of such a topic.
	KafkaTopicConfigs map[string]string
	// SchemaRegistry is the URL of this node's registry listener, or "".
	SchemaRegistry string
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config
}

// New registers the commands with the broker, and their calls with the router. Neither must have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.register()
	return s
}
