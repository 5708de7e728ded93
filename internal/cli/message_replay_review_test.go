package cli

import (
	"context"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/clients/redrive"
)

func TestReplayContinuesWithoutACount(t *testing.T) {
	onAdviceRig(t, 1, func(_ *testing.T, r adviceRig) {
		const allow = "user permissions ann --global-permissions manage_streams"
		r.createWithRecords("dead", 2)
		r.must("topic create t", "user create ann ann-secret", allow)
		ann := r.as("ann", "ann-secret").beforeRequest(1, "dead-letter-replay", func() { r.must("user permissions ann") })
		ann.printed = func(text string) {
			if strings.Contains(text, "unknown") {
				r.must(allow)
			}
		}
		ann.expect("queue replay dead --to-topic t", "", exitOK, "their number is unknown", "Replayed 2 messages")
	})
}

func TestReplayEndsIfItsCountIsCanceled(t *testing.T) {
	onAdviceRig(t, 1, func(t *testing.T, r adviceRig) {
		r.createWithRecords("dead", 2*redrive.PollCount)
		r.must("topic create t")
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		interrupted := r.beforeRequest(1, "dead-letter-replay", cancel)
		interrupted.ctx = ctx
		code, output := interrupted.try("queue replay dead --to-topic t", "")
		if code == exitOK || strings.Contains(output, "unknown") {
			t.Errorf("exit code %d:\n%s", code, output)
		}
	})
}
