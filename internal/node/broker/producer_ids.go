package broker

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// blockLifetime keeps the ids of all nodes roughly ascending. Partitions rely on that to tell a new producer from a forgotten one.
const blockLifetime = time.Minute

// producerIDs hands out the ids of a block that this node has reserved.
type producerIDs struct {
	mu         sync.Mutex
	first, end int64 // the unused ids
	expires    time.Time
}

// NextProducerID returns an id that no producer has had. Concurrent callers may each reserve a block; the unused ids are skipped.
func (b *Broker) NextProducerID(ctx context.Context) (int64, error) {
	p := &b.producerIDs
	if id, ok := p.take(); ok {
		return id, nil
	}
	first, err := b.reserveProducerIDs(ctx)
	if err != nil {
		return 0, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.first, p.end, p.expires = first+1, first+metadata.ProducerIDBlock, time.Now().Add(blockLifetime)
	return first, nil
}

func (p *producerIDs) take() (int64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.first == p.end || time.Now().After(p.expires) {
		return 0, false
	}
	p.first++
	return p.first - 1, true
}

// reserveProducerIDs reserves [metadata.ProducerIDBlock] ids, and returns the first.
func (b *Broker) reserveProducerIDs(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	res := b.cfg.Router.Commit(ctx, &metadata.Command{Operation: metadata.OpReserveProducerIDs, Node: b.cfg.Replica})
	if res.Err != nil {
		return 0, res.Code()
	}
	return int64(binary.LittleEndian.Uint64(res.Payload)), nil
}
