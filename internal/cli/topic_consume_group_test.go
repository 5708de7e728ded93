package cli

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

func TestConsumeInGroupCommitsOnlyWhatItPrints(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	mustRun(t, connect, "topic create orders -p 1", "message send kafka orders -m key -H h=v a b c d")
	consume := func(ctx context.Context, out io.Writer) int {
		return Run(ctx, Process{
			Args:  []string{"--brokers", node.KafkaAddr(), "topic", "consume", "orders", "-g", "app", "--values-only"},
			Stdin: strings.NewReader(""), Stdout: out, Stderr: io.Discard, Getenv: func(string) string { return "" },
		})
	}
	if got, want := mustRun(t, connect, "topic consume orders -g app -n 1"), mustRun(t, connect, "topic consume orders -n 1"); got != want {
		t.Errorf("in a group: %salone: %s", got, want)
	}
	reader, closed := io.Pipe()
	_ = reader.Close()
	if code := consume(t.Context(), closed); code != exitError {
		t.Errorf("exit code %d with a closed output", code)
	}

	other, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	limit, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	records := other.PollRecords(limit, 1).Records()
	err = other.CommitRecords(limit, records...)
	if other.Close(); err != nil || len(records) != 1 || string(records[0].Value) != "b" {
		t.Fatalf("another client continues with %v: %v", records, err)
	}

	out, running := newLockedBuffer(), sync.WaitGroup{}
	running.Go(func() {
		if code := consume(limit, out); code != exitOK || out.String() != "c\nd\n" {
			t.Errorf("exit code %d after Ctrl-C, and the output %q", code, out)
		}
	})
	out.waitUntil(limit, t, "d\n")
	cancel()
	running.Wait()
	if got := mustRun(t, connect, "group list -l list"); !strings.HasSuffix(got, "|0|0|orders\n") {
		t.Errorf("the group has members or lag: %s", got)
	}
}

func TestConsumeInGroupKeepsThePasswordFromAnotherLocalServer(t *testing.T) {
	t.Parallel()
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var accepting sync.WaitGroup
	defer accepting.Wait()
	defer func() { _ = other.Close() }()
	accepting.Go(func() {
		for conn, err := other.Accept(); err == nil; conn, err = other.Accept() {
			t.Error("the CLI connected to the other server")
			_ = conn.Close()
		}
	})
	r := newListenerRig(t, func(c *server.Config) { c.Kafka.AdvertisedAddress = other.Addr().String() })
	r.root("", "topic create orders")
	r.root("", "user create alice secret")
	r.root("", "acl add --allow-principal alice --consumer --topic orders --group app")
	r.exec(1, "may be another server", "--connect whippet://alice:secret@"+r.Addr()+" topic consume orders -g app -n 1")
}
