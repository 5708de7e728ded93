package server_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// inImage gives a node the configuration that the container image derives from variables: under "server" if they set the
// listeners, and otherwise under "up".
func inImage(t *testing.T, variables ...string) func(*server.Config) {
	dir := t.TempDir()
	defaults := filepath.Join(dir, "image.toml")
	if err := os.WriteFile(defaults, []byte("container_image = true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	options := config.Options{Dir: dir, Data: filepath.Join(dir, "data"), Environ: append(variables, "WHIPPET_DEFAULTS_PATH="+defaults)}
	loaded, _, err := config.Load(options)
	if err == nil && !config.UsesKafkaVariables(loaded) {
		var up *config.Up
		if up, err = config.LoadUp(options, config.UpOptions{KafkaPort: 9092}); err == nil {
			loaded = up.Config
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return func(c *server.Config) {
		loaded.Path, loaded.Root, loaded.TCP, loaded.Sharding = c.Path, c.Root, c.TCP, c.Sharding
		loaded.HTTP, loaded.QUIC, loaded.WebSocket, loaded.Kafka.Enabled = c.HTTP, c.QUIC, c.WebSocket, false
		*c = *loaded
	}
}

func TestRaisedRetentionAppliesBeforeTheOldLimit(t *testing.T) {
	t.Parallel()
	const listeners, roll = "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092", "KAFKA_LOG_ROLL_MS=1000"
	short, long := inImage(t, listeners, roll, "KAFKA_LOG_RETENTION_MS=15000"), inImage(t, listeners, roll, "KAFKA_LOG_RETENTION_MS=604800000")
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, short)
		n := &fleet.Tenants{Fleet: f, Root: f.Connect(1)}
		n.Check(fleet.ErrorOf(n.Root.ConfigureKafkaTopic(t.Context(), wire.ConfigureKafkaTopic{Name: "orders", Create: true})))
		n.Check(fleet.ErrorOf(n.Root.Send(t.Context(), "kafka", "orders", wire.PartitionID(0), client.Message{Payload: []byte("kept")})))
		f.Stop(1)
		time.Sleep(time.Minute) // virtual
		f.Fault = func(op vfs.Op) error {
			if filepath.Base(op.Name) == server.RetentionHistoryFile {
				time.Sleep(time.Second) // whatever runs by now has time to delete
			}
			return nil
		}
		f.Start(1, long)
		if topic, err := f.Connect(1).Topic(t.Context(), "kafka", "orders"); err != nil || topic.MessagesCount != 1 {
			t.Errorf("want the topic with its message, got %+v, %v", topic, err)
		}
	})
}

func TestTopicsFollowTheVariablesOfUp(t *testing.T) {
	t.Parallel()
	limited, none := inImage(t, "KAFKA_LOG_RETENTION_MS=15000"), inImage(t)
	conflicting := inImage(t, "KAFKA_LOG_CLEANER_MIN_COMPACTION_LAG_MS=9000")
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, limited)
		n := &fleet.Tenants{Fleet: f, Root: f.Connect(1)}
		n.Check(fleet.ErrorOf(n.Root.ConfigureKafkaTopic(t.Context(), wire.ConfigureKafkaTopic{Name: "orders", Create: true})))
		f.Stop(1)
		f.Start(1, none)
		if expiry := f.Running[1].Catalog().KafkaTopic("orders").Config.MessageExpiry; expiry != wire.Never {
			t.Errorf("messages expire after %d µs without a retention variable", expiry)
		}
		s := f.Running[1]
		topic, maxLag := s.Catalog().KafkaTopic("orders"), []topicconfig.Change{{Name: "max.compaction.lag.ms", Value: "5000"}}
		n.Check(s.AlterAsAtStart(t.Context(), topic, maxLag))
		f.Stop(1)
		f.Start(1, conflicting) // a topic that cannot follow must not prevent the start
	})
}
