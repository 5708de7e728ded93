package backup

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/whippettest"
)

func TestRecoveryWaitsForKafkaConsumersToStop(t *testing.T) {
	onCluster(t, func(t *testing.T, server *whippettest.Cluster) {
		r := newRecreation(t, server)
		join := func() (*kgo.Client, *kgo.Record) {
			consumer, err := kgo.NewClient(kgo.SeedBrokers(server.KafkaAddrs()...), kgo.Dialer(server.DialContext),
				kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("shop.jobs"), kgo.DisableAutoCommit())
			must(t, err)
			return consumer, consumer.PollRecords(t.Context(), 1).Records()[0]
		}
		consumer, first := join()
		must(t, consumer.CommitRecords(t.Context(), first))
		plan, err := recoverTopic(t.Context(), r.c, r.v, RecoveryOptions{})
		if !errors.Is(err, ErrRunningGroups) || !strings.Contains(strings.Join(plan.Warnings, "\n"), "billing") {
			t.Errorf("%v, after the warnings %q", err, plan.Warnings)
		}
		r.send("meanwhile") // the topic is not left paused

		consumer.Close()
		_, err = recoverTopic(t.Context(), r.c, r.v, RecoveryOptions{})
		must(t, err)
		consumer, next := join()
		defer consumer.Close()
		if string(next.Value) != "new retried" {
			t.Errorf("the group continues with %q", next.Value)
		}
	})
}
