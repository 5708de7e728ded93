package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestCompactedTopic(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s", "topic create s t 1 --set cleanup.policy=compact",
		"message send s t -m a 1", "message send s t -m b 2 3", "message send s t -m c 4", "message send s t -m c --tombstone")
	for line, want := range map[string]string{
		"message send s t keyless":            "compacted topic must have one",
		"message send s t --tombstone":        "--tombstone requires --message-key",
		"topic update s t --set segment.ms=0": "segment.ms",
	} {
		if code, out := runLine(ctx, connect, line); code == 0 || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d, %s", line, code, out)
		}
	}
	if out := mustRun(t, connect, "topic update s t --set segment.ms=1"); !strings.Contains(out, "segment.ms is 1 now") {
		t.Error(out)
	}
	c := connectClient(t, connect)
	for range time.Tick(10 * time.Millisecond) {
		if topic, err := c.Topic(ctx, "s", "t"); err != nil {
			t.Fatal(err)
		} else if topic.MessagesCount == 3 {
			break
		}
	}
	if out := mustRun(t, connect, "message poll s t 0 --last -m 2"); strings.Count(out, "<tombstone>") != 1 || !strings.Contains(out, " b ") {
		t.Error(out)
	}

	producer := c.Producer("s", "t")
	if _, err := producer.Send(ctx, client.Tombstone([]byte("a"))); err != nil {
		t.Fatal(err)
	}
	var got []string
	for m, err := range c.Consumer("s", "t", "readers", client.InGroup()).Messages(ctx) {
		if got = append(got, fmt.Sprintf("%d:%s:%v", m.Offset, m.Key(), m.IsTombstone())); err != nil || m.Offset == 5 {
			break
		}
	}
	if got := strings.Join(got, " "); !strings.HasSuffix(got, "2:b:false 4:c:true 5:a:true") {
		t.Errorf("a group reads %s", got)
	}
}
