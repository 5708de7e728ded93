package backup

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// A server may return a batch in slices. The backup is the same as with whole batches.
func TestSlicedReads(t *testing.T) {
	t.Parallel()
	c := orders(t, 1)
	send(t, c, "orders", 0, 5)
	whole := Options{full: 6000} // a segment is full in the middle of a batch
	sliced := whole
	sliced.export = func(ctx context.Context, req wire.ExportMessages) (*client.Polled, error) {
		got, err := c.ExportMessages(ctx, req)
		if err == nil && got.Count > 0 {
			b, _, _ := wire.ParseBatch(got.Records)
			got.Records = wire.Slice(b, req.Offset, 3)
		}
		return got, err
	}
	want, err := Create(t.Context(), c, inDirectory(t), whole)
	must(t, err)
	got, err := Create(t.Context(), c, inDirectory(t), sliced)
	must(t, err)
	if d := cmp.Diff(want.Partitions, got.Partitions, cmp.AllowUnexported(Partition{})); d != "" {
		t.Error(d)
	}
}

// A backup in format 1 may hold a batch in slices. The next backup does not share those segments, but does share sound ones.
func TestExtendFormat1(t *testing.T) {
	t.Parallel()
	c := orders(t, 2)
	send(t, c, "orders", 0, 1)
	send(t, c, "orders", 1, 1)
	v := inDirectory(t)
	old := create(t, c, v)
	bad := &old.Partitions[0].Segments[0]
	batch, err := v.batches(t.Context(), old, *bad)
	must(t, err)
	content := slices.Concat(wire.Slice(bytes.Clone(batch), 0, 4), wire.Slice(batch, 4, 6))
	bad.Object, err = v.put(t.Context(), bad.Name+"-sliced-", content)
	must(t, err)
	old.Format = 1
	must(t, v.putManifest(t.Context(), manifestName(old.ID, extension), old))
	if m := create(t, c, v); m.Copied != m.Catalog.Size+int64(len(batch)) {
		t.Errorf("%d bytes copied, want the catalog and one batch of %d", m.Copied, len(batch))
	}
}

func TestCorruptBatchesBecomeGaps(t *testing.T) {
	t.Parallel()
	node := whippettest.Start(t)
	c := connect(t, node)
	shop(t, c)
	send(t, c, "orders", 0, 5)
	send(t, c, "orders", 1, 3)
	send(t, c, "bills", 0, 2)
	must(t, c.StoreConsumerOffset(t.Context(), wire.SingleConsumer(wire.Name("stuck")), "shop", "orders", 0, 19))
	all := poll(t, c, "orders", 0)
	earlier := inDirectory(t)
	create(t, c, earlier)
	send(t, c, "orders", 1, 1)
	must(t, c.Close())
	node.Stop()
	files, err := filepath.Glob(filepath.Join(node.Dir(), "streams/*/topics/*/partitions/*/*/*.log"))
	must(t, err)
	for _, file := range files {
		b, err := os.ReadFile(file)
		must(t, err)
		for _, payload := range []string{"orders 0 2 5", "orders 1 0 5"} {
			if at := bytes.Index(b, []byte(payload)); at >= 0 {
				b[at] ^= 1
				must(t, os.WriteFile(file, b, 0o600))
			}
		}
	}
	node.Restart()
	c = connect(t, node)

	v := inDirectory(t)
	var m *Manifest
	for range 2 { // the second one extends the first
		m, err = Create(t.Context(), c, v, small)
		for _, err := range []error{err, Verify(t.Context(), v, m)} {
			wantError(t, err, "partition 0 of topic orders of stream shop from offset 20 to 29\n"+
				"partition 1 of topic orders of stream shop from offset 0 to 9")
		}
		if m.Missing != 20 || m.Messages != 90 {
			t.Errorf("%d messages saved, %d missing", m.Messages, m.Missing)
		}
	}
	restore := func(want []string) {
		t.Helper()
		to := connect(t, whippettest.Start(t))
		if err := Restore(t.Context(), to, v, m); !errors.As(err, new(*LossError)) {
			t.Errorf("restore: %v", err)
		}
		if got := poll(t, to, "orders", 0); !slices.Equal(got, want) || len(poll(t, to, "bills", 0)) != 20 {
			t.Errorf("%d messages restored, want %d and all bills", len(got), len(want))
		}
	}
	restore(all[:20])
	must(t, SkipCorruption(t.Context(), v, m))
	restore(all[30:])

	if m := create(t, c, earlier); m.Messages != 110 {
		t.Errorf("%d messages in a backup whose predecessor has the corrupt ones", m.Messages)
	}
}

func TestSkipCorrupt(t *testing.T) {
	const end = 1_000_000
	for _, resume := range []uint64{6, 7, 8, 1000, end - 1, end} {
		reads := 0
		r := &copying{Options: Options{export: func(_ context.Context, req wire.ExportMessages) (*client.Polled, error) {
			if req.Extent { // no header is intact
				return nil, wire.ErrCannotReadMessage
			}
			if reads++; req.Offset < resume {
				return nil, wire.ErrCannotReadMessage
			}
			return new(client.Polled), nil
		}}}
		if got, err := r.skipCorrupt(t.Context(), new(Partition), 5, end); err != nil || got != resume || reads > 45 {
			t.Errorf("resumes at %d after %d reads, %v; want %d", got, reads, err, resume)
		}
	}
}

// forgetful acknowledges manifests and drops them.
type forgetful struct{ Store }

func (f forgetful) Put(ctx context.Context, name string, content []byte) error {
	if strings.HasPrefix(name, manifests) {
		return nil
	}
	return f.Store.Put(ctx, name, content)
}

func TestCreateReadsItsManifestBack(t *testing.T) {
	t.Parallel()
	_, err := Create(t.Context(), orders(t, 1), &Vault{Store: forgetful{inDirectory(t).Store}}, small)
	wantError(t, err, "reading it back failed")
}
