package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

func TestWholeKafkaGroups(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	prints := func(wantCode int, line, want string) {
		t.Helper()
		if code, out := runLine(t.Context(), connect, line); code != wantCode || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s", line, code, wantCode, want, out)
		}
	}
	committed := func(line, group, want string) {
		t.Helper()
		mustRun(t, connect, line)
		var g apijson.KafkaGroupDetails
		if err := json.Unmarshal([]byte(mustRun(t, connect, "--json group describe "+group)), &g); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, o := range g.Offsets {
			got = append(got, fmt.Sprintf("%s=%d", o.Topic, *o.Committed))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("after %s: %v, want %s", line, got, want)
		}
	}
	mustRun(t, connect, "stream create a", "topic create a t 1", "topic create a u 1", "message send a t m0 m1 m2 m3",
		"message send a u m0 m1")
	prints(exitError, "group seek 007 --to start", "name its topics")
	prints(exitUsage, "group seek 007 --to 0 --topic a.t", "--to-offset")
	prints(exitUsage, "group seek 007 --to 1 --topic a.t", "--to-offset")
	committed("group seek 007 --to end --topics a.t,a.u", "007", "a.t=4 a.u=2")
	committed("group seek 007 --to start --dry-run", "007", "a.t=4 a.u=2")
	committed("group seek 007 --shift-by=-3", "007", "a.t=1 a.u=0")
	prints(exitError, "group seek 007 --to-offset 3", `past the end offset 2 of partition 0 of topic "a.u"`)
	committed("group seek copy --to-group 007", "copy", "a.t=1 a.u=0")
	saved := filepath.Join(t.TempDir(), "offsets.json")
	if err := os.WriteFile(saved, []byte(mustRun(t, connect, "--json group describe 007")), 0o600); err != nil {
		t.Fatal(err)
	}
	committed("group seek copy --to-latest", "copy", "a.t=4 a.u=2")
	committed("group seek copy --to-file "+saved, "copy", "a.t=1 a.u=0")
	committed("consumer reset a t copy --offset latest", "copy", "a.t=4 a.u=0")
	committed("group offset-delete copy -t a.u", "copy", "a.t=4")
	committed("offset set copy a u 0 1 --kind kafka-group", "copy", "a.t=4 a.u=1")
	prints(exitOK, "--json offset get copy a u 0 --kind kafka-group", `"stored_offset":1`)
	committed("offset delete copy a u 0 --kind kafka-group", "copy", "a.t=4")
	committed("consumer reset a t new --kind kafka-group --first", "new", "a.t=0")
	committed("group seek 007 --to-offset 3 --topic a.t:0", "007", "a.t=3 a.u=0")

	member, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup("007"), kgo.ConsumeTopics("a.t"),
		kgo.DisableAutoCommit(), kgo.ClientID("worker"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if records := member.PollRecords(t.Context(), 1).Records(); len(records) != 1 || string(records[0].Value) != "m3" {
		t.Fatalf("read %v", records)
	}
	prints(exitOK, "group list --states stable --list-mode list", "007|classic|Stable|consumer|1|1|a.t, a.u") // it has left a.u
	prints(exitOK, "group describe 007", "worker at 127.0.0.1")
	prints(exitOK, "--json client list", `"group_names":["007"]`)
	prints(exitOK, "--json consumer-group list a t", `"id":null,"name":"007","partitions_count":1,"members_count":1,"kind":"kafka-group"`)
	prints(exitOK, "--json consumer-group get a t 007", `"committed_offset":3`)
	prints(exitError, "group seek 007 --to start", "has active members")
	prints(exitError, "group delete 007 copy", "has active members")
	prints(exitError, "group describe copy", "not found")
	member.Close()
	mustRun(t, connect, "group delete 007 new")
	prints(exitOK, "--json group list", "[]")
}

// All records are appended now, so only their own timestamps can tell them apart.
func TestKafkaGroupsSeekByRecordTimestamps(t *testing.T) {
	t.Parallel()
	n := startRecordsNode(t, "t 1")
	for hour := range 4 {
		n.produce(&kgo.Record{Topic: "t", Value: []byte("v"), Timestamp: time.Date(2024, 1, 1, hour, 0, 0, 0, time.UTC)})
	}
	for _, c := range [][2]string{
		{"group seek g --topic t --to 2024-01-01T01:00:00Z", "1"},
		{"consumer reset kafka t g --time 2024-01-01T01:30:00Z", "2"},
		{"group seek g --to-datetime 2024-01-01T03:00:00.000", "3"}, // in UTC, as in Kafka
	} {
		n.must("", c[0])
		if got := n.must("", "--json group describe g"); !strings.Contains(got, `"committed_offset":`+c[1]) {
			t.Errorf("after %s: %s", c[0], got)
		}
	}
}

func TestStatsReportsAnOfflineCoordinator(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	cluster := whippettest.StartCluster(t, 5, whippettest.WithConfig(func(c *server.Config) { c.Cluster.ReplicationFactor = "3" }))
	connect := cluster.Nodes()[0].ConnectionString()
	mustRun(t, connect, "topic create t -r 5", "group seek g --to start --topic t")
	const incomplete = `"consumer_groups_incomplete":true`
	testwait.For(t, "complete statistics", func() bool { return !strings.Contains(mustRun(t, connect, "--json stats"), incomplete) })
	cluster.Nodes()[3].Kill() // the majority of some coordinators, but not of the metadata
	cluster.Nodes()[4].Kill()
	testwait.For(t, "stats to report the offline coordinators", func() bool {
		_, out := runLine(t.Context(), connect, "--json stats")
		return strings.Contains(out, incomplete)
	})
}
