package broker

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestTransactorNeedsTheClusterVersion(t *testing.T) {
	p := newRig(t).connect()
	p.login()
	p.r.raiseVersion(metadata.Transactions.Version() - 1)
	for _, q := range []wire.Request{&wire.InitTransactor{ID: "x"}, &wire.CommitTransaction{ID: "x"}, &wire.ResolveTransaction{ID: "x"}} {
		if _, err := p.do(q); wire.StatusOf(err) != wire.ErrFeatureUnavailable {
			t.Errorf("%v: %v", q.Code(), err)
		}
	}
}
