package cli

import (
	"cmp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/argv"
)

func TestKafkaNamesInArguments(t *testing.T) {
	t.Parallel()
	parser, err := newParser(&grammar{}, Process{})
	if err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]string{ // empty: unchanged
		"topic get orders": "topic get kafka orders",
		"--timeout 5s t update --retention 1d orders": "--timeout 5s t update --retention 1d kafka orders",
		"topic get list":                               "topic get kafka list",
		"topic get -- -x":                              "topic get -- kafka -x",
		"message poll -m 5 orders":                     "message poll -m 5 kafka orders",
		"offset set app orders 0 7":                    "offset set app kafka orders 0 7",
		"segment delete orders 0 2":                    "segment delete kafka orders 0 2",
		"queue ack jobs q 0-1-0-0 0-2-0-0":             "queue ack kafka jobs q 0-1-0-0 0-2-0-0",
		"queue ack shop jobs q 0-1-0-0":                "",
		"topic get shop orders":                        "",
		"topic get shop/orders":                        "",
		"message poll orders 0":                        "",
		"segment delete shop orders 0":                 "",
		"topic list shop":                              "",
		"topic create orders -p 3":                     "topic create orders --partitions 3",
		"topic create orders -p3":                      "topic create orders --partitions=3",
		"topic create orders -p secret":                "topic create orders --password secret",
		"-p 123 topic create orders -p 3":              "--password 123 topic create orders --partitions 3",
		"topic create shop orders 3 -p 123":            "topic create shop orders 3 --password 123",
		"topic create shop orders 3 -p=123 --set -p=1": "topic create shop orders 3 --password=123 --set -p=1",
	} {
		args, _, err := argv.Expand(parser.Model, Process{Args: strings.Fields(given)})
		if got := strings.Join(args, " "); err != nil || got != cmp.Or(want, given) {
			t.Errorf("%s: got %s, %v", given, got, err)
		}
	}
}
