package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/wire"
)

func TestGrantCacheIsBounded(t *testing.T) {
	var cache grantCache
	for producer := range int64(2 * maxCachedGrants) {
		key := grantKey{producer: producer}
		cache.put(key, txn.Grant{Number: 1})
		cache.put(key, txn.Grant{Number: 2})
		if grant, _ := cache.get(key); grant.Number != 2 || len(cache.grants) != min(int(producer)+1, maxCachedGrants) {
			t.Fatalf("producer %d has the number %d, in a cache of %d", producer, grant.Number, len(cache.grants))
		}
	}
}

// A client takes any other code as the final outcome of its request.
func TestUnknownOutcomesAreRetriable(t *testing.T) {
	for _, req := range []kmsg.Request{
		&kmsg.InitProducerIDRequest{}, &kmsg.AddPartitionsToTxnRequest{}, &kmsg.AddOffsetsToTxnRequest{}, &kmsg.EndTxnRequest{},
		&kmsg.TxnOffsetCommitRequest{},
	} {
		for _, err := range []error{
			wire.ErrTransientNotAccepted, wire.ErrTransientNotCommitted, coordinator.ErrUnavailable, command.ErrStaleGrant,
			command.ErrTooManyTransactions,
		} {
			if code := transactionCode(req, err); code != kerr.CoordinatorNotAvailable.Code {
				t.Errorf("%T answers %q with %d", req, err, code)
			}
		}
	}
}
