package server

import (
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
)

// markKafkaVariables records whether Kafka's variables have applied at every start of the data directory. After a start without them it
// may hold data that needs a login, so the mark never returns. It runs under the directory's lock, before the metadata exists, so a first
// start that is interrupted leaves the decision to the next one.
func (s *Server) markKafkaVariables() error {
	mark, open := filepath.Join(s.cfg.Path, config.KafkaVariablesMark), config.UsesKafkaVariables(s.cfg)
	switch {
	case !config.InImage(s.cfg), open && s.initialised():
		return nil
	case open:
		return vfs.ReplaceFile(s.fs, mark, nil)
	}
	if err := s.fs.RemoveAll(mark); err != nil {
		return err
	}
	return s.fs.SyncDir(s.cfg.Path)
}

// checkTopicDefaults validates kafka.default_topic_configs, whose rules the configuration's package cannot import.
func checkTopicDefaults(c *Config) error {
	const key = "kafka.default_topic_configs"
	if err := topicconfig.CheckOverrides(c.Kafka.DefaultTopicConfigs); err != nil {
		return &config.Problem{Key: key, Where: c.Origin(key).Where, Takes: err.Error()}
	}
	return nil
}
