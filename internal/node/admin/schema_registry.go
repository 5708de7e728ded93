package admin

import (
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// RegistryCreates reports whether this node's schema registry creates a topic, with its own configs and ACLs.
func (s *Service) RegistryCreates(topic string) bool {
	return s.cfg.SchemaRegistry != "" && topic == metadata.SchemasTopic
}

// WatchRegistry adds this node's schema registry to the diagnosis. The function must not block.
func (s *Service) WatchRegistry(diagnose func() diagnosis.Registry) { s.registry.Store(&diagnose) }

func (s *Service) registryWarnings(v viewer) []diagnosis.Finding {
	diagnose, t := s.registry.Load(), v.cat.KafkaTopic(metadata.SchemasTopic)
	if diagnose == nil || !v.mayTopic(metadata.ActionRoute, t) {
		return nil
	}
	return (*diagnose)().Findings(diagnosis.TopicOf(t))
}

// HasFullReplica reports whether this node has a replica of a partition, and knows that the disk of any replica is full.
func (s *Service) HasFullReplica(t *metadata.Topic, mp metadata.Partition) bool {
	part := s.cfg.Store.Local(store.KeyOf(t, mp))
	return part != nil && part.Running() && part.Log().SpaceLow()
}
