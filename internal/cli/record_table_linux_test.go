package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

func TestRecordsOnATerminal(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	n := startRecordsNode(t, "t 1", "a 1", "b 1", "c 1", "d 1", "e 1")
	n.produce(
		&kgo.Record{Topic: "t", Key: []byte("k\u009b"), Value: []byte("\x1b[2J"), Headers: []kgo.RecordHeader{{Key: "h\x07", Value: []byte{}}}},
		&kgo.Record{Topic: "t", Value: []byte("\x00\x00\x00\x12\x67{}")},
	)
	n.must("", "user create reader secret -s kafka#t:poll_messages")
	n.must("", "group seek g --to start --topic a,b,c,d,e,t")
	for line, want := range map[string]string{
		"group list":                              "a, b, c, d, e and 1 more",
		"user get reader":                         "Topic: 0 (t)",
		"message poll kafka t 0 -f -m 2 -s":       `| k\x9b | 0x1b5b324a | h\x07=<empty> |`,
		"message poll kafka t -f":                 "| [schema 4711] {} |",
		"message poll kafka t 0 -f -m 2 --follow": "||[schema 4711] {}",
		"message poll kafka t 0 -f --json":        `"text":"k\u009b"`,
		"topic consume t -n 1":                    `"key":"k\u009b"`,
		`topic consume t -n 1 -f %k~%v~%h{%k}\n`:  `k\x9b \x1b[2J h\x07`,
	} {
		user, program := openTerminal(t)
		n.run(program, "", line)
		_ = program.Close()
		got := readTerminal(user)
		if strings.ContainsAny(got, "\x1b\x07\u009b") || !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			t.Errorf("%s: %q", line, got)
		}
	}
	if piped := n.must("", "message poll kafka t 0 -f -s"); !strings.Contains(piped, "Header: kafka.envelope") {
		t.Errorf("the table for a pipe has changed:\n%s", piped)
	}
}
