package route

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A query is an operation that a voter runs on its replica. It takes one call of cluster.CodeQuery per node.
//
//	request: kind u8, then for each partition: stream u32, topic u32, id u32, created u64, length u32, arguments
//	reply:   for each partition: status u32, length u32, the result or the hint of a refusal
type queryKind uint8

const (
	queryStats queryKind = iota + 1
	queryLags
	querySizes
	queryHolders
	queryCut
	querySealedEnd
	queryCheckRetention
	queryLost
	queryKafkaLag      // from cluster version 11
	queryBlockage      // from cluster version 11
	queryTierStatus    // from cluster version 11
	queryTierInventory // from cluster version 11
	queryQueueProgress // from cluster version 11
	queryQueueReset    // from cluster version 11
	queryQueueExport   // from cluster version 12
	queryQueueImport   // from cluster version 12
	queryTierImport    // from cluster version 12
	queryTierPosition  // from cluster version 12
)

const (
	// queryRound is how long a node may take before the partitions that it was asked about are resolved again.
	queryRound = 2 * time.Second
	// maxQueryReply is the size after which a node refuses the remaining partitions. They follow in the next round.
	maxQueryReply = 4 << 20
)

// queryJob is a query on one running replica.
type queryJob struct {
	r     *Router
	part  *store.Partition
	topic *metadata.Topic
	args  []byte
	// syncing limits how long all jobs of a batch together wait to catch up with their primaries.
	syncing context.Context
}

// needsPrimary reports whether a follower cannot answer.
func (k queryKind) needsPrimary() bool {
	return k == queryTierStatus || k == queryTierInventory || k == queryQueueProgress || k == queryQueueReset ||
		k == queryQueueExport || k == queryQueueImport || k == queryTierImport || k == queryTierPosition || k == querySealedEnd
}

// effect says whether an item is asked again after its reply was lost.
func (k queryKind) effect() command.Effect {
	switch k {
	case queryStats, queryLags, querySizes, queryHolders, queryCut, querySealedEnd, queryCheckRetention, queryLost, queryKafkaLag,
		queryBlockage, queryTierStatus, queryTierInventory, queryTierPosition, queryQueueProgress, queryQueueExport:
		return command.Read
	case queryQueueImport, queryTierImport:
		return command.Idempotent
	}
	return command.Once
}

func (k queryKind) run(ctx context.Context, j *queryJob) ([]byte, error) {
	if k == queryStats { // which does not hurry the start of a replica
		return runStats(ctx, j)
	}
	if !j.part.AwaitStart(ctx, store.StartWait) || !j.part.Serves() {
		return nil, wire.ErrTransientNotAccepted
	}
	switch k {
	case queryLags:
		return runLags(ctx, j)
	case queryKafkaLag:
		return runKafkaLag(ctx, j)
	case queryBlockage:
		return runBlockage(j)
	case queryTierStatus:
		return runTierStatus(j)
	case queryTierInventory:
		return runTierInventory(ctx, j)
	case queryTierPosition:
		return runTierPosition(j)
	case queryTierImport:
		return nil, j.part.Import(ctx, j.args)
	case queryQueueProgress:
		return runQueueProgress(ctx, j)
	case queryQueueReset:
		return runQueueReset(ctx, j)
	case queryQueueExport:
		return runQueueExport(ctx, j)
	case queryQueueImport:
		return runQueueImport(ctx, j)
	case querySizes:
		return appendSizes(nil, j.part.Sizes(j.topic)), nil
	case queryHolders:
		return runHolders(j)
	case queryCut:
		return runCut(ctx, j)
	case querySealedEnd:
		return runSealedEnd(ctx, j)
	case queryCheckRetention:
		j.part.CheckRetention()
		return nil, nil
	}
	return nil, wire.ErrInvalidCommand
}

// queryItem is one partition of a query.
type queryItem struct {
	key      store.Key
	args     []byte
	optional bool // it is given up as soon as no node is left to ask

	status  wire.ErrorCode // 0, 58 while it has no answer, wire.ErrResourceNotFound if it has been deleted, or another failure
	result  []byte
	cursor  Cursor
	inDoubt bool // an attempt may have changed something, so the final status is not 58
}

func itemsOf(keys []store.Key, optional bool) []*queryItem {
	items := make([]*queryItem, len(keys))
	for i, k := range keys {
		items[i] = &queryItem{key: k, optional: optional}
	}
	return items
}

// query runs an operation on the local replica of each partition, or else on its primary, until all have answered or ctx ends. It returns
// the first failure of a partition that is neither optional nor deleted.
func (r *Router) query(ctx context.Context, kind queryKind, items []*queryItem) error {
	for _, it := range items {
		it.status = wire.ErrTransientNotAccepted
	}
	for pending := slices.Clone(items); len(pending) > 0; {
		pending = r.queryRound(ctx, kind, pending)
		if len(pending) > 0 && (r.Stranded() || !r.directory.await(ctx)) {
			break
		}
	}
	for _, it := range items {
		if it.inDoubt && it.status == wire.ErrTransientNotAccepted {
			it.status = wire.ErrTransientNotCommitted
		}
	}
	for _, it := range items {
		if it.status != 0 && it.status != wire.ErrResourceNotFound && !it.optional {
			return it.status
		}
	}
	return nil
}

// queryStatus is query for a report, in which each item has its own status. It waits briefly for elections that can succeed.
func (r *Router) queryStatus(ctx context.Context, kind queryKind, items []*queryItem) {
	ctx, cancel := context.WithTimeout(ctx, store.StartWait)
	defer cancel()
	for _, it := range items {
		it.optional = r.Partition(it.key).QuorumLost()
	}
	_ = r.query(ctx, kind, items)
}

// queryRound makes one attempt for each item, and returns those that need another.
func (r *Router) queryRound(ctx context.Context, kind queryKind, items []*queryItem) []*queryItem {
	var local []*queryItem
	remote := map[uint64][]*queryItem{}
	items = slices.DeleteFunc(items, func(it *queryItem) bool {
		p := r.Partition(it.key)
		dest := Destination{Kind: Local}
		if own := p.Local(); kind == querySealedEnd && own != nil && !own.Running() { // its start may need the space that the deletion frees
			dest = r.resolveRemote(p, &it.cursor)
		} else if kind.needsPrimary() {
			dest = r.Resolve(p, Leader, &it.cursor)
		} else if own == nil {
			dest = r.resolveRemote(p, &it.cursor)
		}
		switch dest.Kind {
		case Local:
			local = append(local, it)
		case Gone:
			it.status = wire.ErrResourceNotFound
		case Remote:
			remote[dest.Node] = append(remote[dest.Node], it)
		case Wait:
			return it.optional
		}
		return false
	})
	var wg sync.WaitGroup
	for node, batch := range remote {
		wg.Go(func() { r.queryNode(ctx, node, kind, batch) })
	}
	r.queryLocally(ctx, kind, local, false)
	wg.Wait()
	return slices.DeleteFunc(items, func(it *queryItem) bool { return it.status != wire.ErrTransientNotAccepted })
}

// queryLocally answers items from the local replicas. For another node, a follower leaves that to a primary that it can reach.
func (r *Router) queryLocally(ctx context.Context, kind queryKind, items []*queryItem, forPeer bool) {
	syncing, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	cat, size := r.cfg.Store.Catalog(), 0
	for _, it := range items {
		t, _, exists := it.key.Find(cat)
		if !exists {
			it.status = wire.ErrResourceNotFound
			continue
		}
		if kind == queryLost { // an emptied replica may not know that it is a voter
			local := r.cfg.Store.Lookup(it.key.GroupID())
			it.status, it.result = 0, appendFixed(nil, local != nil && local.Lost())
			continue
		}
		if r.lostHere(ctx, it.key.GroupID()) {
			it.status, it.result = ErrLost, nil
			continue
		}
		p := r.Partition(it.key)
		local, leader := p.Local(), p.Leader()
		if local == nil || forPeer && (r.reachable(leader.Leader) || size >= maxQueryReply) {
			it.status, it.result = wire.ErrTransientNotAccepted, cluster.Refusal(leader).Payload
			continue
		}
		result, err := kind.run(ctx, &queryJob{r, local, t, it.args, syncing})
		it.status, it.result, size = wire.StatusOf(err), result, size+len(result)
	}
}

func (r *Router) queryNode(ctx context.Context, node uint64, kind queryKind, items []*queryItem) {
	repeatable, limit := kind.effect().Repeatable(), queryRound
	if !repeatable {
		limit += store.CommitWait // there is no second attempt
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	body := []byte{byte(kind)}
	for _, it := range items {
		body = appendBlock(appendFixed(body, it.key), it.args)
	}
	reply, err := r.cfg.Peers.Ask(ctx, node, &cluster.Request{
		Operation: wire.OpNonReplicated, Code: cluster.CodeQuery, Position: r.cfg.Store.Catalog().Index(), Body: body, Large: true,
	})
	var results decoder
	status := statusOf(reply, err)
	if status == 0 {
		results.rest = reply.Payload
	}
	for _, it := range items {
		var answer cluster.Reply
		results.fixed(&answer.Status)
		if answer.Payload = results.block(); results.err == nil {
			it.status, it.result = answer.Status, answer.Payload
		} else if kind.effect() != command.Read && status != wire.ErrTransientNotAccepted {
			if it.inDoubt = true; !repeatable {
				it.status = wire.ErrTransientNotCommitted
			}
		}
		if it.status == wire.ErrTransientNotAccepted {
			it.cursor.Learn(answer.Hint(), node)
			r.learn(r.Partition(it.key), answer.Hint())
		}
	}
}

func (r *Router) serveQuery(ctx context.Context, req *cluster.Request) *cluster.Reply {
	ctx, cancel := context.WithTimeout(ctx, req.Wait*3/4) // so that a slow partition does not cost the results of the others
	defer cancel()
	if !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	var kind queryKind
	var items []*queryItem
	body := decoder{rest: req.Body}
	for body.fixed(&kind); body.more(); {
		it := new(queryItem)
		body.fixed(&it.key)
		it.args, items = body.block(), append(items, it)
	}
	if body.err != nil {
		return invalidRequest()
	}
	r.queryLocally(ctx, kind, items, true)
	var payload []byte
	for _, it := range items {
		payload = appendBlock(le.AppendUint32(payload, uint32(it.status)), it.result)
	}
	return &cluster.Reply{Payload: payload}
}

// appendFixed encodes a value of a fixed size.
func appendFixed(dst []byte, v any) []byte {
	dst, err := binary.Append(dst, le, v)
	if err != nil {
		panic(err) // its type has no fixed size
	}
	return dst
}

// appendBlock encodes bytes after their length u32.
func appendBlock(dst, b []byte) []byte { return append(le.AppendUint32(dst, uint32(len(b))), b...) }

// decoder reads what appendFixed and appendBlock wrote. After the first error it reads nothing.
type decoder struct {
	rest []byte
	err  error
}

var errTruncated = errors.New("truncated block")

func (d *decoder) more() bool { return d.err == nil && len(d.rest) > 0 }

func (d *decoder) fixed(v any) {
	if d.err == nil {
		var n int
		n, d.err = binary.Decode(d.rest, le, v)
		d.rest = d.rest[n:]
	}
}

func (d *decoder) block() (b []byte) {
	var n uint32
	if d.fixed(&n); d.err == nil && uint64(n) > uint64(len(d.rest)) {
		d.err = errTruncated
	}
	if d.err == nil {
		b, d.rest = d.rest[:n], d.rest[n:]
	}
	return b
}

// status is the error of a request whose body, or whose reply from another node, could not be decoded.
func (d *decoder) status() error {
	if d.err != nil {
		return wire.ErrInvalidCommand
	}
	return nil
}
