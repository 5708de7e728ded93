package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// newestByKey returns the newest payload of each key in each partition of a topic of the stream "kafka", by "key@partition".
func newestByKey(t *testing.T, c *client.Client, topic string) map[string]string {
	t.Helper()
	newest := map[string]string{}
	for p := range uint32(6) {
		polled, err := c.Poll(t.Context(), client.PollRequest{Stream: "kafka", Topic: topic, Partition: p, Strategy: wire.FromFirst()})
		if err != nil {
			t.Fatal(err)
		}
		for m := range polled.Messages() {
			value := string(m.Payload)
			if m.IsTombstone() {
				value = "deleted"
			}
			newest[fmt.Sprintf("%s@%d", m.Key(), p)] = value
		}
	}
	return newest
}

func TestKeysGoWhereKafkaProducersPutThem(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	c := connectClient(t, connect)
	mustRun(t, connect, "stream create kafka", "topic create kafka state 6 --set cleanup.policy=compact", "topic create kafka plain 6")
	produce := func(topic string, partitioner kgo.Partitioner) map[string]int32 {
		kafka, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.RecordPartitioner(partitioner))
		if err != nil {
			t.Fatal(err)
		}
		defer kafka.Close()
		partitions := map[string]int32{}
		for i := range 8 {
			r := &kgo.Record{Topic: topic, Key: fmt.Append(nil, "customer-", i), Value: []byte("v")}
			if err := kafka.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
			partitions[string(r.Key)] = r.Partition
		}
		return partitions
	}

	written := produce("state", kgo.StickyKeyPartitioner(nil))
	producer := c.Producer("kafka", "state", client.WithPartitioner(client.Murmur2Partitioner()))
	for want, write := range map[string]func(key string){
		"deleted":  func(key string) { mustRun(t, connect, "message send kafka state --tombstone -m "+key) },
		"detected": func(key string) { mustRun(t, connect, "message send kafka state detected -m "+key) },
		"named":    func(key string) { mustRun(t, connect, "message send kafka state named --partitioner murmur2 -m "+key) },
		"go": func(key string) {
			if _, err := producer.Send(t.Context(), client.Message{Key: []byte(key), Payload: []byte("go")}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		for key := range written {
			write(key)
		}
		newest := newestByKey(t, c, "state")
		for key, p := range written {
			if newest[fmt.Sprintf("%s@%d", key, p)] != want || len(newest) != len(written) {
				t.Fatalf("want %s for %s in partition %d, got %v", want, key, p, newest)
			}
		}
	}

	mustRun(t, connect, "user create sender secret -g send_messages")
	sender := "iggy://sender:secret@" + node.Addr()
	if out := mustRun(t, sender, "message send kafka state v -m k"); !strings.Contains(out, "partitioner is a guess") {
		t.Errorf("a user who may only send: %s", out)
	}
	out := mustRun(t, sender, "message send kafka state v -m customer-0 --partitioner murmur2")
	if strings.Contains(out, "Warning") || !strings.Contains(out, fmt.Sprintf("partition %d at", written["customer-0"])) {
		t.Errorf("a user who may only send, with a partitioner: %s", out)
	}

	if out := mustRun(t, connect, "message send kafka plain v -m first"); !strings.Contains(out, "no keys yet") {
		t.Errorf("the first key: %s", out)
	}
	produce("plain", kgo.ManualPartitioner()) // all in partition 0
	if code, out := runLine(t.Context(), connect, "message send kafka plain v -m k"); code == 0 || !strings.Contains(out, "--partitioner") {
		t.Errorf("an unknown partitioner: exit code %d, %s", code, out)
	}
	mustRun(t, connect, "message send kafka plain pinned -m k -p 4 --store-key")
	newest := newestByKey(t, c, "plain")
	if newest["k@4"] != "pinned" || newest[fmt.Sprint("first@", wire.KeyPartition([]byte("first"), 6))] != "v" {
		t.Errorf("the keys are %v", newest)
	}
}

func TestKeyedSendAvoidsLostPartition(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	connect := node.ConnectionString()
	lost := 1 - wire.KeyPartition([]byte("k"), 2)
	// A partition's directory is created after the reply to "topic create", but before that to a send.
	mustRun(t, connect, "stream create s", "topic create s t 2", fmt.Sprint("message send s t v -p ", lost))
	node.Stop()
	dirs, err := filepath.Glob(filepath.Join(node.Dir(), fmt.Sprintf("streams/*/topics/*/partitions/%d-*", lost)))
	if err != nil || len(dirs) != 1 {
		t.Fatal(dirs, err)
	}
	if err := errors.Join(os.RemoveAll(dirs[0]), os.WriteFile(dirs[0], nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	node.Restart()
	if code, out := runLine(t.Context(), connect, "message send s t -m k --tombstone"); code == 0 || !strings.Contains(out, "--partitioner") {
		t.Errorf("a tombstone: exit code %d, %s", code, out)
	}
	mustRun(t, connect, "message send s t -m k v", "message send s t -m k --tombstone --partitioner iggy")
}
