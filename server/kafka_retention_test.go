package server

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

// inImage gives a node the configuration that the container image derives from a retention variable.
func inImage(t *testing.T, retentionMs string) func(*Config) {
	dir := t.TempDir()
	defaults := filepath.Join(dir, "image.toml")
	if err := os.WriteFile(defaults, []byte("container_image = true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	loaded, _, err := LoadConfig(LoadOptions{Dir: dir, Data: filepath.Join(dir, "data"), Environ: []string{
		"WHIPPET_DEFAULTS_PATH=" + defaults, "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092", "KAFKA_LOG_ROLL_MS=1000",
		"KAFKA_LOG_RETENTION_MS=" + retentionMs,
	}})
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) {
		loaded.Path, loaded.Root, loaded.TCP, loaded.Sharding = c.Path, c.Root, c.TCP, c.Sharding
		loaded.HTTP, loaded.QUIC, loaded.WebSocket, loaded.Kafka.Enabled = c.HTTP, c.QUIC, c.WebSocket, false
		*c = *loaded
	}
}

func TestRaisedRetentionAppliesBeforeTheOldLimit(t *testing.T) {
	t.Parallel()
	short, long := inImage(t, "15000"), inImage(t, "604800000")
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, short)
		n := &tenants{f, f.connect(1)}
		n.check(errorOnly(n.root.ConfigureKafkaTopic(t.Context(), wire.ConfigureKafkaTopic{Name: "orders", Create: true})))
		n.check(errorOnly(n.root.Send(t.Context(), "kafka", "orders", wire.PartitionID(0), client.Message{Payload: []byte("kept")})))
		f.stop(1)
		time.Sleep(time.Minute) // virtual
		f.fault = func(op vfs.Op) error {
			if filepath.Base(op.Name) == retentionHistoryFile {
				time.Sleep(time.Second) // whatever runs by now has time to delete
			}
			return nil
		}
		f.start(1, long)
		if topic, err := f.connect(1).Topic(t.Context(), "kafka", "orders"); err != nil || topic.MessagesCount != 1 {
			t.Errorf("want the topic with its message, got %+v, %v", topic, err)
		}
	})
}
