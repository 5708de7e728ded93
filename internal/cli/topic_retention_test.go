package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestRetentionFlag(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s")
	for _, step := range [][2]string{
		{"topic create s t 1 gzip --retention 1h", `"message_expiry":3600000000,"compression_algorithm":"gzip"`},
		{"topic update 0 0 --message-expiry 1day 1hour 1min 1sec", `"name":"t","size":0,"message_expiry":90061000000,`},
		{"topic update s t -e 1h 1s --quiet", `"name":"t","size":0,"message_expiry":3601000000,`},
		{"topic update s t --retention 1h 2s", `"name":"t","size":0,"message_expiry":3602000000,`},
		{"topic update -e 3h s t", `"name":"t","size":0,"message_expiry":10800000000,`},
		{"topic update s 0 --retention 2h", `"name":"t","size":0,"message_expiry":7200000000,"compression_algorithm":"gzip"`},
		{"topic update s t --max-topic-size 2GiB", `"message_expiry":7200000000,"compression_algorithm":"gzip","max_topic_size":2147483648`},
		{"topic update s t --retention unlimited", `"message_expiry":"never","compression_algorithm":"gzip","max_topic_size":2147483648`},
	} {
		if got := mustRun(t, connect, step[0], "--json topic get s t"); !strings.Contains(got, step[1]) {
			t.Errorf("%s: no %s in %s", step[0], step[1], got)
		}
	}
	for line, want := range map[string]string{
		"topic create s u 1 none 1h --retention 2h":                 "mutually exclusive",
		"topic create s u 1 --retention soon":                       "--retention: ",
		"topic create s u 1 --retention=":                           "--retention: ",
		"topic create s u 1 --retention 1ns":                        "shorter than the minimum",
		"topic update s t --message-expiry=1day 1hour":              `--message-expiry "1day 1hour"`,
		"topic update s t -e 1day 1huor":                            `--message-expiry "1day 1hour"`,
		"topic update s t --retention 0":                            "shorter than the minimum",
		"topic update s t --retention server_default":               "--reset message_expiry",
		"topic create s u 1 --retention 1d --set message_expiry=2d": "mutually exclusive",
		"topic update s t":                                          "nothing to update",
	} {
		if code, out := runLine(t.Context(), connect, line); code != exitUsage || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d\n%s", line, code, out)
		}
	}
}
