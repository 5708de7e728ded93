package admin

import (
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// withDefaultConfigs returns the configs of a new topic, with the node's defaults for what neither they nor its options set. The topic
// stores them, so a later change of the defaults deletes no records.
func (s *Service) withDefaultConfigs(cluster topicconfig.Cluster, t *NewKafkaTopic) []topicconfig.Change {
	defaults := slices.DeleteFunc(topicconfig.Overrides(s.cfg.KafkaTopicConfigs), func(config topicconfig.Change) bool {
		if config.Name == metadata.KafkaRetentionBytes { // it implies no option, but would undercut the topic's own limit
			_, limited := t.options.Get(wire.OptMaxTopicSize)
			return limited
		}
		implied, _, _ := cluster.Create([]topicconfig.Change{config}) // an error recurs with the whole list
		for _, o := range implied {
			if _, set := t.options.Get(o.Key); set {
				return true
			}
		}
		return false
	})
	return append(defaults, t.Configs...) // the last of a repeated name wins
}
