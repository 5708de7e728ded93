package services

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func (l *ledger) restoreTopic(v *backup.Vault, o backup.TopicOptions) error {
	o.Topic = ledgerTopic
	plan, err := backup.PlanTopicRestore(l.T.Context(), l.iggy, v, o)
	if err != nil {
		return err
	}
	return plan.Run(l.T.Context())
}

func TestDeletedTopicReturnsWithItsKafkaGroups(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.FoundWithKafka()
		l := openLedger(f, 1).create("retention.ms=3600000")
		w := l.writer("w")
		w.write("a", "b").commit()
		w.write("aborted").abort()
		w.write("c").commit()
		var committed kadm.Offsets
		committed.AddOffset(ledgerTopic, 0, 2, -1)
		l.must(l.admin.CommitAllOffsets(t.Context(), "readers", committed))
		v := fleet.LedgerVault()
		l.backUp(v)
		l.must(l.iggy.DeleteTopic(t.Context(), "kafka", ledgerTopic))
		time.Sleep(2 * time.Hour)

		err := l.restoreTopic(v, backup.TopicOptions{})
		if !errors.Is(err, backup.ErrRetention) || !strings.Contains(err.Error(), "3 of 3") {
			t.Fatalf("with expired records: %v", err)
		}
		l.must(l.restoreTopic(v, backup.TopicOptions{Configs: wire.Options{}.Set("retention.ms", wire.StringValue("-1"))}))
		time.Sleep(5 * time.Minute) // retention runs
		l = openLedger(f, 2)
		l.want("0:a 1:b 5:c")
		fetched, err := l.admin.FetchOffsets(t.Context(), "readers")
		l.must(err)
		if o, _ := fetched.Lookup(ledgerTopic, 0); o.At != 2 {
			t.Errorf("the group's offset is %+v", o)
		}
		l.writer("w").write("d").commit()
		l.want("0:a 1:b 5:c 7:d")
	})
}
