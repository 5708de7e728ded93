package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

func TestTransactionCommands(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	run := func(args ...string) (int, string) {
		out := newLockedBuffer()
		getenv := func(name string) string { return map[string]string{"WHIPPET_CONNECT": connect}[name] }
		return Run(t.Context(), Process{Args: args, Stdin: strings.NewReader(""), Stdout: out, Stderr: out, Getenv: getenv}), out.String()
	}
	prints := func(wantCode int, line, want string) {
		t.Helper()
		if code, out := run(strings.Split(line, " ")...); code != wantCode || !strings.Contains(out, want) {
			t.Errorf("%q: exit code %d, want %d and %q\n%s", line, code, wantCode, want, out)
		}
	}
	mustRun(t, connect, "stream create a", "topic create a t 1", "group seek g --to start --topic a.t")
	ids := []string{"..", "a/b", "007", "line\nbreak", "<script>", "-x"}
	for _, id := range ids {
		c, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.TransactionalID(id), kgo.TransactionTimeout(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err = c.BeginTransaction(); err == nil {
			err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "a.t", Value: []byte("open")}).FirstErr()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	prints(exitOK, "transaction list --list-mode list", "\n\"line\\nbreak\"|Ongoing|")
	prints(exitOK, "transaction list --limit 2", "only 2 of 6 are listed")
	prints(exitOK, "--json transaction list --all --prefix 00 --limit 0", `"total":1,"next":null,"transactions":[{"transactional_id":"007"`)
	prints(exitOK, "transaction get 007", "| a      | t     | 0         | 2            | 6       | 4 ")
	prints(exitOK, "--json transaction get <script>", `"transactional_id":"<script>"`)
	prints(exitOK, "--json transaction blocked a t", `"blocked_offsets":6,"transactional_id":".."`)
	prints(exitOK, "--json group describe g", `"end_offset":6,"lag":6,`)
	prints(exitOK, "--json group describe g", `"blocked":6`)
	prints(exitOK, "consumer lag --list-mode list", "a|t|kafka-group|g|0|6|")
	prints(exitOK, "transaction blocked --list-mode list", "a|t|0|0|6|6|")
	prints(exitOK, "transaction blocked a --list-mode list", "a|t|0|0|6|6|")
	prints(exitOK, "transaction blocked a.t --list-mode list", "a|t|0|0|6|6|")
	prints(exitOK, "topic consume a.t --offset :end", "an open transaction hides the next 6 offsets")
	prints(exitOK, "--json topic consume a.t --offset :end", "an open transaction hides the next 6 offsets")
	c := connectClient(t, connect)
	stable := func(end uint64) bool {
		return lookup.IsStable(t.Context(), c, core.TopicArgs{StreamArg: core.StreamArg{Stream: core.Named("a")}, Topic: core.Named("t")}, 0, end)
	}
	if stable(6) {
		t.Error("the offsets of open transactions count as stable")
	}
	prints(exitError, "transaction blocked a none", "not found")
	prints(exitError, "transaction blocked a.none", "not found")
	prints(exitError, "transaction delete 007", "a transaction is open")
	prints(exitError, "transaction get 7", `transactional id "7" not found`)
	prints(exitUsage, "transaction get \xff", "not UTF-8")
	prints(exitOK, "__complete transaction abort a", "a/b\t")

	const warning = `Warning: transaction "..", open for `
	testwait.For(t, "the warning", func() bool { return strings.Contains(mustRun(t, connect, "consumer lag"), warning) })
	for _, line := range []string{
		"consumer lag a t", "consumer lag a.t", "consumer list a t", "consumer get a t g", "group describe g", "group list",
	} {
		prints(exitOK, line, warning)
	}
	for _, id := range ids {
		prints(exitOK, "transaction abort -- "+id, "Aborted transaction")
	}
	testwait.For(t, "the markers", func() bool { return mustRun(t, connect, "transaction list --list-mode list") == "" })
	if out := mustRun(t, connect, "topic consume a.t --offset :end"); strings.Contains(out, "open transaction") {
		t.Errorf("markers are taken for an open transaction: %s", out)
	}
	if !stable(12) || stable(13) {
		t.Fatal("six aborted records and their markers should end at offset 12")
	}
	prints(exitOK, "topic consume a.t --offset 0:12", "")
	prints(exitError, "transaction abort 007", "has no open transaction (its state is CompleteAbort)")
	prints(exitOK, "__complete transaction get 0", "007\t")
	prints(exitOK, "transaction delete 007", "Deleted transactional id 007")
	prints(exitError, "transaction delete 007", "not found")
	if out := mustRun(t, connect, "consumer lag"); strings.Contains(out, "Warning") {
		t.Errorf("without a transaction:\n%s", out)
	}
}
