package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestServerCompressionOption(t *testing.T) {
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	out := mustRun(t, connect, "stream create s", "topic create s t 1 gzip --set compression.type=zstd", "--json topic get s t")
	if !regexp.MustCompile(`compression\.type\W+(value\W+)?zstd`).MatchString(out) {
		t.Error(out)
	}
	for _, step := range [][2]string{
		{"topic update s t --set compression.type=lz4", "compression.type is lz4 now"},
		{"topic update s t --reset compression.type", "compression.type is none now"},
		{"topic update s t --set compression.type=gzip", `option "compression.type"`},
		{"topic create s u 1 --set compression.type=snappy", `option "compression.type"`},
		{"topic create s u 1 zstd", "use --set compression.type=zstd"},
	} {
		if _, out := runLine(t.Context(), connect, step[0]); !strings.Contains(out, step[1]) {
			t.Errorf("%s: %s", step[0], out)
		}
	}
	sent := wire.Options{{Key: wire.OptCompressionType, Value: wire.StringValue("zstd")}}
	if err := explainCreateOptions(wire.ErrFeatureUnavailable, sent); !strings.Contains(err.Error(), "until every node has been upgraded") {
		t.Errorf("during an upgrade: %v", err)
	}
}
