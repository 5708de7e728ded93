package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestCompressionOnATerminal(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s")
	for _, c := range [][2]string{
		{"topic create s t 1 gzip", `^Warning: gzip is only a hint for clients; .* compression\.type`},
		{"topic get s t", `(?s)Compression hint +\| gzip .*Server compression +\| none `},
		{"topic create s u 1 gzip --set compression.type=lz4", `^Created topic`},
		{"topic list s", `(?s)Server Compression.*\| t .*\| none .*\| u .*\| lz4 `},
		{"message send s t --compression zstd " + strings.Repeat("x", 10_000), ` \(compressed from 10\.\d+ KB to \d+ B\)\n$`},
		{"message send s t --compression zstd x", ` \(sent uncompressed: compression saved too little\)\n$`},
	} {
		user, program := openTerminal(t)
		Run(t.Context(), Process{
			Args: append([]string{"--connect", connect}, strings.Fields(c[0])...), Stdin: strings.NewReader(""), Stdout: program, Stderr: program,
			Getenv: func(string) string { return "" },
		})
		_ = program.Close()
		if got := readTerminal(user); !regexp.MustCompile(c[1]).MatchString(got) {
			t.Errorf("%.60s:\n%swant %s", c[0], got, c[1])
		}
	}
}
