package kafka

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxCachedGrants bounds the cache of one connection. A dropped grant is requested again.
	maxCachedGrants = 4096
	// grantWait limits how long a Produce request waits for the transaction's coordinator. Its connection reads nothing meanwhile.
	grantWait = 3 * time.Second

	produceAbortableSince = 11 // the first version of Produce with TRANSACTION_ABORTABLE
	produceAddsSince      = 12 // the first version that adds its partitions to the transaction
)

var (
	errGrantUnavailable = errorf(codeNotEnoughReplicas, "the transaction's coordinator is not available")
	errSeveralProducers = errorf(codeInvalidProducerIDMapping, "the request has transactional batches of several producer ids or epochs")
)

// grantKey identifies a producer in one partition.
type grantKey struct {
	producer  int64
	partition txn.Participant
}

// grantCache holds the grants of a connection's producers, so that only the first batch of a transaction in each partition waits for the
// coordinator. The partition checks every grant again. The zero value is empty. It is safe for the reader and the writer of a connection.
type grantCache struct {
	mu     sync.Mutex
	grants map[grantKey]txn.Grant
}

func (c *grantCache) get(key grantKey) (txn.Grant, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	grant, ok := c.grants[key]
	return grant, ok
}

func (c *grantCache) put(key grantKey, grant txn.Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.grants = putBounded(c.grants, scale.CachedGrants.Or(maxCachedGrants), key, grant)
}

func (c *grantCache) remove(key grantKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.grants, key)
}

// requestGrants are the grants for the transactional batches of one Produce request, which must all be from one producer.
type requestGrants struct {
	producer txn.Producer
	entries  map[txn.Participant]grantEntry
	refusal  error // of the whole request
}

type grantEntry struct {
	grant  txn.Grant
	cached bool
	err    error
}

func producerOf(batch recordbatch.Batch) txn.Producer {
	return txn.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}
}

// obtainGrants takes a request's grants from the cache, and asks the coordinator for the others in one call. It runs on the reader, so a
// later request cannot overtake this one. It skips the batches that submit refuses before it needs a grant.
func (c *conn) obtainGrants(access *broker.Access, req *kmsg.ProduceRequest) *requestGrants {
	r := &requestGrants{entries: map[txn.Participant]grantEntry{}}
	// A cached grant must not outlast the ACL that allowed it.
	if r.refusal = authorizeTransaction(access, acl.Write, *req.TransactionID); r.refusal != nil {
		if isUnavailable(r.refusal) {
			r.refusal = errGrantUnavailable
		}
		return r
	}
	var missing []broker.KafkaPartition
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			batch, _, err := recordbatch.Parse(p.Records)
			if err != nil || !batch.Transactional() {
				continue
			}
			partition, err := producedPartition(access, req.Version, &t, p.Partition)
			if err != nil {
				continue
			}
			if len(r.entries) == 0 {
				r.producer = producerOf(batch)
			}
			participant := partition.Participant()
			if _, repeated := r.entries[participant]; repeated || producerOf(batch) != r.producer {
				continue
			}
			var e grantEntry
			switch grant, ok := c.grants.get(grantKey{r.producer.ID, participant}); {
			case partition.Leader().Replica != int32(c.g.cfg.Replica):
				e.err = wire.ErrTransientNotAccepted
			case ok && grant.Producer == r.producer && partition.GrantValid(grant):
				e.grant, e.cached = grant, true
			default:
				missing = append(missing, partition)
			}
			r.entries[participant] = e
		}
	}
	if len(missing) > 0 {
		c.askForGrants(access, req, r, missing)
	}
	return r
}

// askForGrants fills in the entries of r for some partitions.
func (c *conn) askForGrants(access *broker.Access, req *kmsg.ProduceRequest, r *requestGrants, partitions []broker.KafkaPartition) {
	// The coordinator holds the request for as long as a participant of the previous transaction is down, so its memory counts as waiting.
	wait, share := shortWait, waitShare{c.client.User(), c.retained}
	if c.g.waits.replace(waitShare{}, share) {
		defer c.g.waits.replace(share, waitShare{})
		wait = grantWait
	}
	ctx, cancel := context.WithTimeout(c.closing, min(wait, requestTimeout(req.TimeoutMillis)))
	defer cancel()
	grants, err := access.GrantsFor(ctx, *req.TransactionID, r.producer, req.Version >= produceAddsSince, partitions)
	switch {
	case errors.Is(err, wire.ErrUnauthorized):
		err = errForeignTransactionalID
	case isUnavailable(err): // no batch has been submitted, so the outcome of the call does not matter
		err = errGrantUnavailable
	}
	for i, p := range partitions {
		e := grantEntry{err: err}
		if err == nil {
			e.grant = grants[i]
			c.grants.put(grantKey{r.producer.ID, p.Participant()}, e.grant)
		}
		r.entries[p.Participant()] = e
	}
}

// find returns the grant for a transactional batch, and whether it is from the cache.
func (r *requestGrants) find(p broker.KafkaPartition, batch recordbatch.Batch) (_ txn.Grant, cached bool, _ error) {
	switch e, ok := r.entries[p.Participant()]; {
	case len(r.entries) > 0 && producerOf(batch) != r.producer:
		return txn.Grant{}, false, errSeveralProducers
	case !ok: // the catalog has changed since obtainGrants
		return txn.Grant{}, false, command.ErrStaleGrant
	default:
		return e.grant, e.cached, e.err
	}
}

// checkGrantRefusal drops the grant of a batch that has failed, and chooses the error for one outside its transaction.
func (call *produceCall) checkGrantRefusal(b *producedBatch) {
	if call.transaction == nil || b.err == nil || b.partition.Topic == nil {
		return
	}
	call.c.grants.remove(grantKey{b.producer.id, b.partition.Participant()})
	switch {
	case !errors.Is(b.err, command.ErrNotInTransaction):
	case b.cachedGrant:
		// A new leader may not have applied the previous transaction's marker when the grant was checked. Only the coordinator can tell
		// whether the batch belongs to the next transaction, so the producer has to retry.
		b.err = command.ErrStaleGrant
	case call.resp.Version >= produceAbortableSince:
		b.err = errAbortable
	}
}
