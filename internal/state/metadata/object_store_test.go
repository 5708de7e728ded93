package metadata

import (
	"bytes"
	"testing"
)

func TestObjectStoreIsInCheckpointsButNotInBackups(t *testing.T) {
	const id = 0x1122334455667788
	r, _ := elasticRig(t, 3, Config{})
	r.raise(v11TieredStorage.Version())
	checkCode(t, r.server(OpSetStore, &SetStore{id}), 0)
	for token := range uint64(maxClaims + 1) {
		checkCode(t, r.server(OpClaimStore, &ClaimStore{id + token}), 0)
	}
	cat := r.checkRestorable().Catalog()
	if s := cat.ObjectStore(); s.ID != id || len(s.Claims) != maxClaims || s.Claims[0] != id+1 || cat.UsesObjectStore() {
		t.Errorf("restored %x", s)
	}
	if bytes.Contains(cat.Backup(), le.AppendUint64(nil, id)[2:]) {
		t.Error("the backup has the store's id or a claim")
	}
}
