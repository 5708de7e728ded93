package backup

import (
	"bytes"
	"io/fs"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// storedOffsets returns the stored offsets of partition 0 of shop/orders by consumer name; a group has none.
func storedOffsets(t *testing.T, c *client.Client) map[string]uint64 {
	t.Helper()
	lags, err := c.Lags(t.Context(), "shop", "orders")
	must(t, err)
	stored := map[string]uint64{}
	for _, l := range lags {
		if l.Stored {
			stored[l.Name] = l.Offset
		}
	}
	return stored
}

// A consumer whose next message is the oldest one keeps its stored offset, and with it its retention hold.
func TestOffsetsBeforeTheOldestMessage(t *testing.T) {
	t.Parallel()
	from := connect(t, whippettest.Start(t))
	_, err := from.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{
		Partitions: 1, Options: wire.Options{}.Set(wire.OptSegmentSize, wire.Uint64Value(wire.MinSegmentSize)),
	})
	must(t, err)
	_, err = from.CreateConsumerGroup(t.Context(), "shop", "orders", "never-read")
	must(t, err)
	billing := wire.SingleConsumer(wire.Name("billing"))
	roundTrip := func(want uint64) {
		t.Helper()
		v := inDirectory(t)
		to := connect(t, whippettest.Start(t))
		must(t, Restore(t.Context(), to, v, create(t, from, v)))
		if d := cmp.Diff(map[string]uint64{"billing": want}, storedOffsets(t, to)); d != "" {
			t.Error(d)
		}
	}
	must(t, from.RewindConsumerOffset(t.Context(), billing, "shop", "orders", 0))
	roundTrip(wire.OffsetBeforeFirst)

	_, err = from.Send(t.Context(), "shop", "orders", wire.PartitionID(0), client.Message{Payload: make([]byte, wire.MinSegmentSize)})
	must(t, err)
	send(t, from, "orders", 0, 1)
	must(t, from.StoreConsumerOffset(t.Context(), billing, "shop", "orders", 0, 0))
	must(t, from.DeleteSegments(t.Context(), "shop", "orders", 0, 1))
	roundTrip(0)
}

func TestEncryptedBackupHidesConsumers(t *testing.T) {
	t.Parallel()
	from := orders(t, 1)
	send(t, from, "orders", 0, 1)
	must(t, from.StoreConsumerOffset(t.Context(), wire.SingleConsumer(wire.Name("payroll")), "shop", "orders", 0, 4))
	v := inDirectory(t)
	must(t, v.Encrypt(make([]byte, 32)))
	create(t, from, v)
	send(t, from, "orders", 0, 1)
	create(t, from, v) // its progress file starts from the first manifest
	files := os.DirFS(v.Store.String())
	must(t, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := fs.ReadFile(files, name)
		if bytes.Contains(b, []byte("payroll")) {
			t.Errorf("%s names the consumer", name)
		}
		return err
	}))
	m, err := v.Find(t.Context(), "")
	must(t, err)
	to := connect(t, whippettest.Start(t))
	must(t, Restore(t.Context(), to, v, m))
	if d := cmp.Diff(map[string]uint64{"payroll": 4}, storedOffsets(t, to)); d != "" {
		t.Error(d)
	}
}
