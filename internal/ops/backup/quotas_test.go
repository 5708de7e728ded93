package backup_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestQuotasAreRestored(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	start := func() *client.Client {
		c, err := client.Connect(t.Context(), whippettest.Start(t).ConnectionString())
		check(err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	source, target, vault := start(), start(), &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
	q := wire.AlterQuotas{Changes: []wire.QuotaChange{
		{Entity: wire.QuotaEntity{{Type: "ip", Default: true}}, QuotaValue: wire.QuotaValue{Key: "connections_max", Value: 100}},
	}}
	for i := range 1200 { // more than one request of the restore takes
		entity := wire.QuotaEntity{{Type: "user", Name: fmt.Sprint(i, strings.Repeat("\n", 1000))}, {Type: "client-id", Default: i%2 == 0}}
		q.Changes = append(q.Changes, wire.QuotaChange{Entity: entity, QuotaValue: wire.QuotaValue{Key: "request_percentage", Value: 0.25}})
	}
	testwait.For(t, "the cluster version", func() bool { return source.AlterQuotas(t.Context(), q) == nil })
	manifest, err := backup.Create(t.Context(), source, vault, backup.Options{})
	check(err)
	for range 2 { // a restore can be repeated
		check(backup.Restore(t.Context(), target, vault, manifest))
	}
	want, err := source.Quotas(t.Context())
	check(err)
	got, err := target.Quotas(t.Context())
	if check(err); len(got) != len(q.Changes) || !reflect.DeepEqual(got, want) {
		t.Errorf("restored %d entries that differ from the %d of the source", len(got), len(want))
	}
}
