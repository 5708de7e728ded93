package cli

import (
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// commandsOn returns expectOutput for the commands of a node.
func commandsOn(t *testing.T, node *whippettest.Server, transport string) func(line string, code int, pattern string) {
	connect := " --connect " + node.ConnectionString()
	if transport == "http" {
		connect = " --transport http --username iggy --password iggy --http-api-url " + node.URL()
	}
	return func(line string, code int, pattern string) {
		t.Helper()
		expectOutput(t, line+connect, code, pattern)
	}
}

// startWithOffloaded starts a node whose topic shop/orders has two messages in partition 1, of which the first is only in the store.
func startWithOffloaded(t *testing.T, objects *simstore.Store) *whippettest.Server {
	node := whippettest.Start(t, whippettest.WithObjectStore(objects))
	c, err := client.Connect(t.Context(), node.ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_, err = c.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{
		Partitions: 2, LocalRetentionBytes: 1, Options: wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(1 << 20)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1 << 20, 1} {
		if _, err := c.Send(t.Context(), "shop", "orders", wire.PartitionID(1), client.Message{Payload: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
	testwait.For(t, "the offload", func() bool {
		topic, err := c.TieredTopic(t.Context(), "shop", "orders")
		return err == nil && topic.Partitions[1].LocalStart == 1
	})
	return node
}

func TestTierCommands(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	objects := simstore.New()
	node := startWithOffloaded(t, objects)
	tcp, object := commandsOn(t, node, "tcp"), objects.Names("/data/")[0]
	tcp("topic create plain", 0, "")
	tcp("tier status shop.orders", 0, "Local start")
	tcp("user create reader password -g r_str", 0, "")
	expectOutput(t, "tier status --json --connect iggy://reader:password@"+node.Addr(), 0, `^{"store":null,"topics":\[{.*"objects":1,`)
	for _, transport := range []string{"tcp", "http"} {
		run := commandsOn(t, node, transport)
		run("tier status", 0, `Object store: simulated.*shop.orders \| 2 .*\| 1.05 MB \| 1 +\| 0 B`)
		run("tier status shop orders", 0, `\| 1 +\| 0 +\| 1 +\| 1 +\| 2 +\|`)
		run("tier status shop --json", 0, `^{"store":{"location":"simulated".*"kafka_name":"shop.orders"`)
		run("tier status kafka", 0, "No tiered topics")
		run("tier status kafka plain", 0, "plain is not tiered")
		run("tier status none", 1, "not found")
		run("tier verify kafka", 1, "no tiered topics")
		run("tier verify kafka plain", 1, "plain is not tiered")
		run("tier verify --deep", 0, `Verified 1 object \(1.05 MB\) in 2 partitions`)

		intact := objects.Corrupt(object, 5000)
		run("tier verify shop orders --json", 0, `"partition_id":1,"objects":1,.*"problems":\[\]`)
		run("tier verify --deep", 1, path.Base(object)+".*1 of 1 object")
		objects.Lose(object)
		run("tier verify", 1, `shop.orders \| 1 +\| 0 +\| 1 +\| missing.*trim-prefix`)
		objects.Restore(object, intact)

		objects.Restore(path.Dir(objects.Names("/store-")[0])+"/claims/0000000000000001", []byte("x"))
		objects.SetFaults(simstore.Faults{Down: true})
		run("tier verify", 1, "^Error: .*partition 1: cannot read the object store")
		run("tier claim", 1, "could not claim the object store: .*simulated")
		objects.SetFaults(simstore.Faults{})
		later := path.Dir(objects.Names("/store-")[0]) + "/" + tier.Name{Group: group.Partition(1000, 0), Next: 1}.String()
		objects.Restore(later, make([]byte, 2000))
		run("tier claim --dry-run", 0, `deletes up to 1 object \(2.00 KB, in 1 partition\)`)
		run("tier claim", 0, "1 foreign claim removed.*up to 1 object")
		run("message poll shop orders 1 --offset 0 -m 5 --json", 0, `^{[^[]*"count":2`)
	}
	tcp("tier verify --force", 2, "needs --give-up")
	tcp("tier verify shop --give-up all", 2, "needs a topic")
	tcp("tier verify shop.orders --give-up 1", 2, "PARTITION:START")
	tcp("tier verify shop.orders --give-up 1:0", 1, "no lost object")
	tcp("tier verify shop.orders --give-up all", 1, "no offloaded object")
	objects.Corrupt(object, 5000)
	commandsOn(t, node, "http")("tier verify shop orders --give-up 1:0", 1, "requires .* TCP")
	tcp("tier verify shop.orders --give-up 1:0 --force", 0, `partition 1, offsets 0 to 0 .*corrupt.*Gave up 1 object`)
	objects.Lose(object)
	object = objects.Names("/data/")[0] // its placeholder
	objects.Lose(object)
	tcp("tier verify shop.orders --give-up all --force --json", 0, `^\[{"partition_id":1,"start_offset":0,"end_offset":1,"cause":"missing"`)
	tcp("message poll shop orders 1 --offset 0 -m 5 --json", 0, `^{[^[]*"count":1`)

	objects.Lose(object)
	tcp("topic trim-prefix shop.orders --partitions 1 --offset 1", 0, "")
	tcp("tier verify", 0, "Verified 0 objects")

	tcp("topic update shop.orders --set remote.log.copy.disable=true --reset local.retention.bytes", 0, "")
	tcp("tier status", 0, `\| paused`)
	commandsOn(t, node, "http")("tier status shop orders", 0, `\| paused`)
	tcp("tier status", 0, "--reset remote.log.copy.disable")

	tcp("topic update plain --tiered", 0, "")
	tcp("tier status plain", 0, `-\+\n$`)
	tcp("topic produce plain", 0, "")
	tcp("tier status plain", 0, "Only sealed segments are uploaded")
	tcp("tier status plain --json", 0, `^{[^\n]*}\n$`)
}

func TestReadsExplainAnOutageOfTheStore(t *testing.T) {
	t.Parallel()
	objects := simstore.New()
	node := startWithOffloaded(t, objects)
	objects.SetFaults(simstore.Faults{Down: true})
	run := commandsOn(t, node, "tcp")
	run("topic consume shop.orders --num 1", 1, "object store down.*whippet tier verify")
	run("queue create shop.orders q", 0, "")
	c, err := client.Connect(t.Context(), node.ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	testwait.For(t, "the queue's read to fail", func() bool {
		run("queue receive shop.orders q", 0, "")
		status, err := c.QueueStatus(t.Context(), "shop", "orders", "q")
		return err == nil && status.Partitions[1].Problem != ""
	})
	run("queue receive shop.orders q", 0, "Warning: .*partition 1: cannot read messages")
}

func TestTieringFlags(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	run := commandsOn(t, whippettest.Start(t), "tcp")
	run("topic create a --local-retention soon", 2, "--local-retention: ")
	run("topic create a --local-retention-bytes 1d", 2, "--local-retention-bytes: ")
	run("topic create a --local-retention 1d --tiered=false", 2, "no effect")
	run("topic create a --local-retention 1d --set local.retention.ms=2d", 2, "contradicts")
	run("topic create a --local-retention 2d --retention 1d", 1, "must not exceed")
	run("topic create a --local-retention 1d --local-retention-bytes 1GB --retention 7d", 0, "Created")
	run("topic describe a", 0, `1.00 GB per partition.*local.retention.ms +\| 86400000.*remote.storage.enable +\| true`)
	run("topic create kafka b 1 --tiered --set cleanup.policy=compact", 1, "includes compact")
	run("topic create kafka b 1 --local-retention 2d --retention 1d", 1, "must not exceed")
	run("topic create kafka b 1 --local-retention 2d --set retention.ms=1d", 2, "must not exceed")
	run("topic create paused --local-retention 1d --retention 2d --set remote.log.copy.disable=true", 1, "must be -2 or equal")
	run("topic create paused --local-retention 1d --retention 1d --set remote.log.copy.disable=true", 0, "Created")
	run("topic create kafka paused2 1 --local-retention 1d --retention 1d --set remote.log.copy.disable=true", 0, "")
	run("topic create kafka b 1", 0, "")
	run("topic update kafka b --tiered false", 2, "write --tiered=false")
	run("topic update b --tiered", 0, "remote.storage.enable is true now")
	run("topic update a --retention 1h", 1, "must not exceed")
	run("topic update a --set message_expiry=1h", 1, "must not exceed")
	// Neither order of two separate requests allows both of these.
	run("topic update a --local-retention 10d --set retention.ms=30d", 0, "local.retention.ms is 864000000.*was 7days\n$")
	run("topic update a --local-retention 1h --set retention.ms=2h --set retention.bytes=2GB", 0, "local.retention.ms is 3600000")
	run("topic update a --local-retention-bytes 3GB", 1, "must not exceed retention.bytes")
	run("topic update a --local-retention unlimited --local-retention-bytes 0", 0, "bytes is 0 now.*ms is -2 now")
	run("topic update a --tiered=false", 1, "deletes the offloaded messages")
	run("topic update a --tiered=false --set remote.log.delete.on.disable=true", 0, "remote.storage.enable is false now")
}

func TestTieredTopicsNeedAStore(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	backups := t.TempDir()
	commandsOn(t, startWithOffloaded(t, simstore.New()), "tcp")("backup create "+backups, 0, "2 messages")
	for location, cause := range map[string]string{"": "tiered.location is not set", filepath.Join(t.TempDir(), "unmounted"): "unmounted"} {
		run := commandsOn(t, whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Tiered.Location = location })), "tcp")
		run("backup restore "+backups, 1, cause+".*--no-tiering")
		run("backup restore --no-tiering "+backups, 0, "2 messages")
		run("tier status shop orders --json", 0, `"enabled":false.*"id":1,"start_offset":0,"local_start_offset":0,.*"end_offset":2,`)
		for _, line := range []string{"create a", "create shop a 1", "update shop orders"} {
			run("topic "+line+" --tiered", 1, cause)
		}
	}
}

func TestVerifyContinuesAfterAPartitionWithoutAPrimary(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	objects := simstore.New()
	node := startWithOffloaded(t, objects)
	node.Stop()
	dirs, err := filepath.Glob(filepath.Join(node.Dir(), "streams/*/topics/*/partitions/0-*"))
	if err != nil || len(dirs) != 1 {
		t.Fatal(dirs, err)
	}
	if err := os.RemoveAll(dirs[0]); err != nil {
		t.Fatal(err)
	}
	objects.Lose(objects.Names("/data/")[0])
	node.Restart()
	commandsOn(t, node, "tcp")("tier verify", 1, `shop.orders \| 1 +\| 0 +\| 1 +\| missing.*shop.orders, partition 0`)
}
