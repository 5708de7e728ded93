package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
)

const (
	// retentionHistoryFile has a [topicconfig.DefaultsHistory], one entry per line.
	retentionHistoryFile = "kafka-retention"
	maxRetentionHistory  = 1 << 20
)

// followKafkaRetention applies changes of Kafka's retention variables to existing topics, as Kafka does, unless that could delete records.
// It is for a standalone node, and must precede the store, whose retention would enforce the old limits. The history is written last, so
// the next start completes an interrupted change.
func (s *Server) followKafkaRetention(ctx context.Context) error {
	origin := s.cfg.Origin("kafka.default_topic_configs")
	ownVariable := origin.Source == "variable" && !strings.HasPrefix(origin.Where, "KAFKA_")
	if !config.UsesKafkaVariables(s.cfg) && (!config.UpInImage(s.cfg) || ownVariable) {
		return nil
	}
	file := filepath.Join(s.cfg.Path, retentionHistoryFile)
	text, err := vfs.ReadFile(s.fs, file, maxRetentionHistory)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	history := topicconfig.DefaultsHistory(strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }))
	next, changed := history.Record(s.cfg.Kafka.DefaultTopicConfigs)
	if len(changed) == 0 {
		return nil
	}
	for t := range s.machine.Catalog().Topics() {
		if t.Kafka.Name == "" || t.ReadOnly() {
			continue
		}
		raised, others := history.Follow(s.standaloneConfigs().Describe(t), changed)
		if op, err := s.standaloneConfigs().Alter(t, raised, false); err != nil { // such as a minimum lag above the topic's own maximum
			others = append(others, raised...)
		} else if err := s.raiseRetention(ctx, t, op, raised); err != nil {
			return fmt.Errorf("raise the retention of topic %s: %w", t.Kafka.Name, err)
		}
		for _, c := range others {
			s.log.Warn("the topic keeps its retention config, because the new value of Kafka's variable could delete records or is invalid for it",
				"topic", t.Kafka.Name, "remedy", fmt.Sprintf("whippet topic alter-config %s --set %s=%s", t.Kafka.Name, c.Name, c.Value))
		}
	}
	return vfs.ReplaceFile(s.fs, file, []byte(strings.Join(next, "\n")+"\n"))
}

func (s *Server) standaloneConfigs() topicconfig.Cluster {
	return topicconfig.Cluster{Factor: 1, Supports: s.machine.Catalog().Supports}
}

func (s *Server) raiseRetention(
	ctx context.Context, t *metadata.Topic, op metadata.ConfigureKafkaTopic, raised []topicconfig.Change,
) error {
	if len(raised) == 0 {
		return nil
	}
	cat := s.machine.Catalog()
	root := metadata.Actor{User: metadata.RootUser, CreatedAt: cat.UserByID(metadata.RootUser).CreatedAt}
	op.KafkaTarget, op.Before = metadata.KafkaTarget{Actor: root, Name: t.Kafka.Name, Created: t.Created}, t.ConfigDigest()
	if err := s.command(ctx, metadata.OpConfigureKafkaTopic, op.Append(nil)); err != nil {
		return err
	}
	for _, c := range raised {
		s.log.Info("topic retention raised with Kafka's variable", "topic", t.Kafka.Name, "config", c.Name, "value", c.Value)
	}
	return nil
}
