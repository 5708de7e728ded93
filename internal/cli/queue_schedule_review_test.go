package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

func TestDeletionsCountScheduledRecords(t *testing.T) {
	const all = "this drops 3 scheduled records of queue q on kafka/t"
	for _, c := range []struct {
		line, want string
		left       uint64
	}{
		{"topic purge t", all, 0},
		{"topic delete t", all, 0},
		{"topic delete t --dry-run", all, 3},
		{"topic delete --regex t", all, 0},
		{"stream purge kafka", all, 0},
		{"stream delete kafka", all, 0},
		{"partition delete kafka t 1", "this drops 1 scheduled record of", 2},
		{"topic trim t --offset end", all, 0},
		{"topic trim t --offset end --dry-run", all, 3},
		{"topic trim t --offset 1 --partitions 0", "this drops up to 1 scheduled record of", 2},
		{"topic trim t --offset 0", "", 3},
		{"topic delete dead", "", 3},
	} {
		t.Run(c.line, func(t *testing.T) {
			onAdviceRig(t, 1, func(t *testing.T, r adviceRig) {
				r.scheduleJobs("")
				r.must("queue create t plain")
				output := r.expect(c.line, "", exitOK, c.want)
				if strings.Count(output, "scheduled record") != min(1, len(c.want)) {
					t.Errorf("want only %q in:\n%s", c.want, output)
				}
				var left uint64
				for _, err := range r.admin.Queue("kafka", "t", "q").Scheduled(r.ctx) {
					r.check(core.IgnoreNotFound(err))
					if err == nil {
						left++
					}
				}
				if left != c.left {
					t.Errorf("%d records are still scheduled, want %d", left, c.left)
				}
			})
		})
	}
}

func TestDeletionDoesNotTakeAnOutageForAnEmptySchedule(t *testing.T) {
	onAdviceRig(t, 3, func(_ *testing.T, r adviceRig) {
		r.must("topic create t --partitions 3 --replication-factor 1", "topic create dead", "queue create t q --allow-delays --dead-letter dead")
		r.cluster.Nodes()[2].Kill()
		r.expect("queue scheduled t q", "", exitError, "did not answer")
		r.expect("topic delete t", "", exitOK, "may drop scheduled records of queue q on kafka/t, and their number is unknown", "Deleted")
	})
}

func TestOrderByKeyWarnsOfALargeSchedule(t *testing.T) {
	onAdviceRig(t, 1, func(_ *testing.T, r adviceRig) {
		r.scheduleJobs("")
		r.expectEffect("queue update t q --order-by-key", "")
		r.must("queue update t q --order-by-key=false")
		reminder := client.Message{Payload: []byte("x"), DeliverAt: time.Now().Add(24 * time.Hour)}
		for range 33 {
			_, err := r.admin.Send(r.ctx, "kafka", "t", wire.PartitionID(1), slices.Repeat([]client.Message{reminder}, 1000)...)
			r.check(err)
		}
		r.awaitScheduled(33003)
		r.expectEffect("queue update t q --order-by-key", "due records are not delivered: queue q on kafka/t has 33001 in partition 1")
		r.expectEffect("queue update t q --order-by-key=false", "")
	})
}
