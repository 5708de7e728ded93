package metadata

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestReplayIsNotPublished(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r, root := newRig(t, Config{})
	checkpoint, index, replayFrom := r.m.Checkpoint(nil), r.index, len(r.log)
	root.must(&wire.CreateStream{Name: "a"})
	late := r.login(2, RootUser)
	root.must(&wire.CreateStream{Name: "b"})
	newest, state := r.m.Catalog(), r.m.Checkpoint(nil)
	r.m.Subscribe(func(c *Catalog) {
		if c.Index() < newest.Index() {
			t.Errorf("published catalog %d after %d", c.Index(), newest.Index())
		}
	})
	must(r.m.Lead(1, false))
	must(r.m.Restore(nil, checkpoint, index))
	if !bytes.Equal(r.m.Checkpoint(nil), checkpoint) {
		t.Error("a checkpoint during the replay is not that of the applied index")
	}
	for _, e := range r.log[replayFrom:] {
		if _, ok := r.m.Session(late.id); !ok || r.m.Catalog() != newest || r.m.Applied() != r.index {
			t.Fatalf("before entry %d: session %t, catalog %d, applied %d", e.Index, ok, r.m.Catalog().Index(), r.m.Applied())
		}
		must(r.m.Apply(e, nil))
	}
	if r.m.replaying() || !bytes.Equal(r.m.Checkpoint(nil), state) {
		t.Fatal("the replay has not restored the state")
	}

	// The newest checkpoint can have the index of an entry that the machine is never given.
	must(r.m.Restore(nil, state, r.index+1))
	must(r.m.Restore(nil, state, r.index))
	must(r.m.Lead(2, true))
	if r.m.replaying() || r.m.Applied() != r.index+1 {
		t.Fatalf("as the leader: replaying %t, applied %d", r.m.replaying(), r.m.Applied())
	}
	r.index++
	late.must(&wire.CreateStream{Name: "c"})
	if n := r.m.Catalog().StreamCount(); n != 3 {
		t.Errorf("%d streams", n)
	}
}
