package simulation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// alteredConfigs change nothing that readers see. Each has one value, because a request that has failed may still take effect.
var alteredConfigs = []wire.ConfigChange{
	{Name: "segment.bytes", Value: "1000000"},
	{Name: "segment.ms", Value: "5000"},
	{Name: "max.message.bytes", Value: "2000000000"},
	{Name: "min.insync.replicas", Value: "1"},
	{Name: "local.retention.ms", Value: "7"},
	{Name: "leader.replication.throttled.replicas"},
}

// alterConfigs sets two configs of a topic at once, one with Kafka's admin API and one with the Go client. Neither may undo the other.
func alterConfigs(s *step) bool {
	name, order := s.topic.kafkaName(), s.rng.Perm(len(alteredConfigs))
	var operators sync.WaitGroup
	var done atomic.Bool
	alter := func(config wire.ConfigChange, set func(wire.ConfigChange) bool) {
		operators.Go(func() {
			if began := s.now(); set(config) {
				s.expectConfig(config, s.since(began))
				done.Store(true)
			}
		})
	}
	alter(alteredConfigs[order[0]], func(config wire.ConfigChange) bool {
		return s.operateWithKafka("set "+config.Name, func(ctx context.Context, admin *kadm.Client) error {
			results, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: config.Name, Value: &config.Value}}, name)
			if err != nil {
				return err
			}
			result, err := results.On(name, nil)
			return errors.Join(err, result.Err)
		})
	})
	alter(alteredConfigs[order[1]], func(config wire.ConfigChange) bool {
		return nil == s.operate("set "+config.Name, func(ctx context.Context, c *client.Client) error {
			_, err := c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{Name: name, Configs: []wire.ConfigChange{config}})
			return err
		})
	})
	operators.Wait()
	s.previewExpiry()
	return done.Load()
}

// previewExpiry asks what the shortest retention would delete. The model is not told, so it reports any record that the preview deletes.
func (s *step) previewExpiry() {
	q := wire.ConfigureKafkaTopic{
		Name: s.topic.kafkaName(), DryRun: true, Preview: &wire.Preview{}, Configs: []wire.ConfigChange{{Name: "retention.ms", Value: "7"}},
	}
	_ = s.operate("preview a retention", func(ctx context.Context, c *client.Client) error {
		t, err := c.ConfigureKafkaTopic(ctx, q)
		if err == nil && (t.Deletion == nil || t.Deletion.Records+t.Deletion.Later > t.Deletion.Stored) {
			s.fail(model.NoSilentLoss, "the preview of %s is %+v", q.Name, t.Deletion)
		}
		return err
	})
}

// expectConfig has every node report a config after the recovery. To the model it is a value that rises from 0 to 1, and must not go back.
func (s *step) expectConfig(config wire.ConfigChange, acknowledged model.Span) {
	value := model.Offset{Consumer: "the config " + config.Name, Partition: s.topic.partition(0), Span: acknowledged, Offset: 1, Stored: true}
	s.history.Offset(value)
	isSet := func(c wire.KafkaConfig) bool { return c.Name == config.Name && c.Value == config.Value && c.Explicit }
	s.afterRecovery(func() {
		for _, n := range s.reachable() {
			c, began := s.newClient(n), s.now()
			_ = s.call(s.ctx, "operator", "read the configs", connected(c, func(ctx context.Context, c *client.Client) error {
				t, err := c.KafkaTopicOf(ctx, stream, s.topic.name)
				if err != nil {
					return err // the final reads judge that
				}
				if value.Span, value.Offset, value.Stored = s.since(began), 0, false; slices.ContainsFunc(t.Configs, isSet) {
					value.Offset = 1
				}
				s.history.Offset(value)
				s.saw("checked")
				return nil
			}))
			s.closeClient(c)
		}
	})
}
