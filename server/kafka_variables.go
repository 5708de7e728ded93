package server

import (
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
)

// markKafkaVariables records whether a new data directory is created with Kafka's variables. It runs under the directory's lock, before
// the metadata exists, so a start that is interrupted leaves the decision to the next one.
func (s *Server) markKafkaVariables() error {
	if !config.InImage(s.cfg) || s.initialised() {
		return nil
	}
	mark := filepath.Join(s.cfg.Path, config.KafkaVariablesMark)
	if config.UsesKafkaVariables(s.cfg) {
		return vfs.ReplaceFile(s.fs, mark, nil)
	}
	return s.fs.RemoveAll(mark)
}

// checkTopicDefaults validates kafka.default_topic_configs, whose rules the configuration's package cannot import.
func checkTopicDefaults(c *Config) error {
	const key = "kafka.default_topic_configs"
	if err := topicconfig.CheckOverrides(c.Kafka.DefaultTopicConfigs); err != nil {
		return &config.Problem{Key: key, Where: c.Origin(key).Where, Takes: err.Error()}
	}
	return nil
}
