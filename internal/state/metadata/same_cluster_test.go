package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/wire"
)

func TestSameCluster(t *testing.T) {
	cluster := func(key byte, hash string) (*rig, *client) {
		r := bareRig(t, Config{})
		root := Bootstrap{Username: "iggy", PasswordHash: hash, TicketKey: credential.TicketKey{key}}
		if res := r.do(&Command{Operation: OpBootstrap, Body: root.Append(nil)}); res.Err != nil {
			t.Fatal(res.Err)
		}
		newest(r)
		return r, r.login(1, RootUser)
	}
	export := func(r *rig) *Catalog {
		c, err := ReadBackup(r.m.Catalog().Backup())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	changePassword := func(r *rig, hash string) {
		if res := r.do(&Command{Operation: OpResetRoot, Body: (&ResetRoot{PasswordHash: hash}).Append(nil)}); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	source, root := cluster(1, rootHash)
	root.must(&wire.CreateStream{Name: "shop"})
	backup := export(source)
	older := *backup // as a release without cluster identities wrote it
	older.identity = [32]byte{}
	want := func(what string, r *rig, same bool) {
		t.Helper()
		if now := export(r); now.SameCluster(backup) != same || now.SameCluster(&older) != same {
			t.Errorf("%s: %v, and %v for an older backup; want %v", what, now.SameCluster(backup), now.SameCluster(&older), same)
		}
	}
	want("the source", source, true)
	changePassword(source, rootHash+"A")
	want("the source with a new password", source, true)

	target, _ := cluster(2, rootHash+"B")
	want("an empty cluster", target, false)
	changePassword(target, rootHash+"C")
	putBack(target, backup, (*Topic).Unlimited)
	want("a cluster that is being restored", target, false)

	root.must(&wire.DeleteStream{Stream: wire.Name("shop")})
	if !export(source).SameCluster(backup) {
		t.Error("the emptied source is not recognized")
	}
	if backup.identity == *source.m.Catalog().TicketKey() {
		t.Error("a backup contains the ticket key")
	}
}
