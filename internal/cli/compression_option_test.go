package cli

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestServerCompressionOption(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	out := mustRun(t, connect, "stream create s", "topic create s t 1 gzip --set compression.type=zstd", "--json topic get s t")
	if !regexp.MustCompile(`compression\.type\W+(value\W+)?zstd`).MatchString(out) {
		t.Error(out)
	}
	for _, step := range [][2]string{
		{"topic update s t --set compression.type=lz4", "compression.type is lz4 now"},
		{"topic update s t --reset compression.type", "compression.type is none now"},
		{"topic update s t --set compression.type=gzip", `option "compression.type": expected none, zstd or lz4`},
		{"topic create s u 1 --set compression.type=snappy", `option "compression.type": expected none, zstd or lz4`},
		{"topic update s t --set cleanup.policy=x", "expected delete, compact or compact,delete"},
		{"topic update s t --set compression=zstd", "set the topic option compression.type"},
		{"topic update s t --set compression_algorithm=zstd", "set the topic option compression.type"},
		{"topic update s t --compression zstd", "use --set compression.type=zstd"},
		{"topic create s u 1 --compression zstd", "use --set compression.type=zstd"},
		{"topic create s u 1 --set compression_algorithm=zstd", "use --set compression.type=zstd"},
		{"--json topic create s hinted 1 --set compression_algorithm=gzip", `"compression_algorithm":"gzip"`},
		{"topic create s u 1 zstd", "use --set compression.type=zstd"},
	} {
		if _, out := runLine(t.Context(), connect, step[0]); !strings.Contains(out, step[1]) {
			t.Errorf("%s: %s", step[0], out)
		}
	}
}

func TestServerCompressionOfACompactedTopic(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	connect, long := whippettest.Start(t).ConnectionString(), strings.Repeat("x", 10_000)
	mustRun(t, connect, "stream create s", "topic create s t 1 --set cleanup.policy=compact --set compression.type=zstd",
		"message send s t -m a old"+long, "message send s t -m b --compression lz4 kept"+long, "message send s t -m a new"+long)
	if code, out := runLine(ctx, connect, "message send s t "+long); code == 0 || !strings.Contains(out, "compacted topic must have one") {
		t.Errorf("a message without a key: exit code %d, %.200s", code, out)
	}
	c := connectClient(t, connect)
	if topic, err := c.Topic(ctx, "s", "t"); err != nil || topic.SizeBytes > 5000 {
		t.Fatalf("%+v, %v", topic, err)
	}
	mustRun(t, connect, "topic update s t --set segment.ms=1")
	for range time.Tick(10 * time.Millisecond) {
		if topic, err := c.Topic(ctx, "s", "t"); err != nil {
			t.Fatal(err)
		} else if topic.MessagesCount == 2 {
			break
		}
	}
	if got := contents(t, c, "t", 0); len(got) != 2 || !strings.Contains(got[0], "kept"+long) || !strings.Contains(got[1], "new"+long) {
		t.Errorf("after compaction the topic has %.200q", got)
	}
}
