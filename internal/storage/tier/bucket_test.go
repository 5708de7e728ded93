package tier

import (
	"errors"
	"io/fs"
	"maps"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
)

func TestBucketWithoutMarkerIsDown(t *testing.T) {
	ctx, store, id := t.Context(), simstore.New(), Identity{Cluster: [16]byte{0xab}, Store: 7}
	b := NewBucket(store, func() Identity { return id })
	try := func() (last string, put, get, list error) {
		put, get = objstore.Write(ctx, b, "data/a", []byte("x")), objstore.Read(ctx, b, "data/b", 0, make([]byte, 1))
		for object, err := range b.List(ctx, DataPrefix) {
			last, list = object.Name, err
		}
		return last, put, get, list
	}
	_, put, get, list := try()
	for _, err := range []error{put, get, list} {
		if !errors.Is(err, ErrNoMarker) || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without the marker: %v", err)
		}
	}
	store.Restore("ab000000000000000000000000000000/store-0000000000000007", []byte("x"))
	store.Restore("cd000000000000000000000000000000/data/b", []byte("of another cluster"))
	if last, put, get, list := try(); put != nil || !errors.Is(get, fs.ErrNotExist) || list != nil || last != "data/a" {
		t.Errorf("with the marker: put %v, get %v, list %v, %q", put, get, list, last)
	}
	counts := map[string]uint64{}
	for _, r := range b.Requests() {
		if r.Count > 0 {
			counts[r.Operation+" "+r.Result] = r.Count
		}
	}
	if !maps.Equal(counts, map[string]uint64{"put ok": 1, "list ok": 1, "get ok": 3, "get missing": 5}) {
		t.Errorf("requests: %v", counts)
	}
}
