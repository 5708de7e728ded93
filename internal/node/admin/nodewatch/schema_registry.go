package nodewatch

import (
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// WatchRegistry adds this node's schema registry to the diagnosis. The function must not block.
func (s *Service) WatchRegistry(diagnose func() diagnosis.Registry) { s.registry.Store(&diagnose) }

func (s *Service) registryWarnings(v handler.Viewer) []diagnosis.Finding {
	diagnose, t := s.registry.Load(), v.Catalog.KafkaTopic(metadata.SchemasTopic)
	if diagnose == nil || !v.MayTopic(metadata.ActionRoute, t) {
		return nil
	}
	return (*diagnose)().Findings(diagnosis.TopicOf(t))
}

// HasFullReplica reports whether this node has a replica of a partition, and knows that the disk of any replica is full.
func (s *Service) HasFullReplica(t *metadata.Topic, mp metadata.Partition) bool {
	part := s.cfg.Store.Local(store.KeyOf(t, mp))
	return part != nil && part.Running() && part.Log().SpaceLow()
}
