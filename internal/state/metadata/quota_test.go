package metadata

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/wire"
)

func (r *rig) alterQuotas(by uint32, changes ...quota.Change) error {
	return r.do(&Command{Operation: OpAlterQuotas, Body: (&AlterQuotas{Actor: r.actor(by), Changes: changes}).Append(nil)}).Err
}

func TestQuotasChangeCompletelyOrNotAtAll(t *testing.T) {
	testrace.SkipSequential(t)
	r, _ := newACLRig(t)
	of := func(i int) quota.Change {
		return quota.Change{Entity: quota.Entity{User: quota.Name(strconv.Itoa(i))}, Value: 1}
	}
	want := func(what string, got, want error, entries int) {
		t.Helper()
		if n := r.m.Catalog().Quotas().Len(); !errors.Is(got, want) || n != entries {
			t.Errorf("%s: got %v and %d entries, want %v and %d", what, got, n, want, entries)
		}
	}
	want("without the permission", r.alterQuotas(managerUser, of(0)), wire.ErrUnauthorized, 0)
	r.addACLs("allow * alter_configs cluster kafka-cluster")
	want("with an ACL", r.alterQuotas(bareUser, of(0), of(1)), nil, 2)
	if err := r.alterQuotas(RootUser, of(2), quota.Change{Value: 1}); err == nil || r.m.Catalog().Quotas().Len() != 2 {
		t.Errorf("with an invalid change: %v", err)
	}
	restored, err := ReadBackup(r.m.Catalog().Backup())
	if err != nil || !slices.Equal(restored.Quotas().Changes(), []quota.Change{of(0), of(1)}) {
		t.Errorf("the checkpoint does not have the quotas: %v", err)
	}
	all := make([]quota.Change, quota.MaxEntries+1)
	for i := range all {
		all[i] = of(i)
	}
	want("above the limit", r.alterQuotas(RootUser, all...), command.ErrTooManyQuotas, 2)
}
