package admin

import (
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// RegistryCreates reports whether this node's schema registry creates a topic, with its own configs and ACLs.
func (s *Service) RegistryCreates(topic string) bool {
	return s.cfg.SchemaRegistry != "" && topic == metadata.SchemasTopic
}
