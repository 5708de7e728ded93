package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

func TestBackupCommandsWarnOfConcurrentTransactions(t *testing.T) {
	t.Parallel()
	const warning = "Warning: transactional producers wrote during backup"
	node, dir := whippettest.Start(t), t.TempDir()
	if out := mustRun(t, node.ConnectionString(), "topic create events", "backup create "+dir); strings.Contains(out, warning) {
		t.Errorf("without a transaction:\n%s", out)
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.TransactionalID("id"), kgo.DefaultProduceTopic("events"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	producing, stop := context.WithCancel(t.Context())
	defer stop()
	var writer errgroup.Group
	writer.Go(func() (err error) {
		for err == nil && producing.Err() == nil {
			err = errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(),
				producer.EndTransaction(t.Context(), kgo.TryCommit))
		}
		return err
	})
	testwait.For(t, "a backup that overlaps a transaction", func() bool {
		return strings.Contains(mustRun(t, node.ConnectionString(), "backup create "+dir), warning)
	})
	stop()
	if err := writer.Wait(); err != nil {
		t.Fatal(err)
	}
	if out := mustRun(t, whippettest.Start(t).ConnectionString(), "backup restore "+dir); !strings.Contains(out, warning) {
		t.Errorf("the restore does not warn:\n%s", out)
	}
}
