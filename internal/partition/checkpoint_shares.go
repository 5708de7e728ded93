package partition

import (
	"maps"

	"github.com/whippetmq/whippet/internal/share"
)

// checkpointShared is the format of a partition with queues. A checkpoint of another format follows it.
//
//	[format:4][0:4][queues:4], then per queue, ascending: [id:8][epoch:8][entry time of its last record:8][share.Progress]
const checkpointShared = 11

func (p *Replica) appendShares(dst []byte) []byte {
	t := p.shares.Load()
	if t == nil {
		return dst
	}
	dst = le.AppendUint32(le.AppendUint64(dst, checkpointShared), uint32(len(t.queues)))
	for _, id := range p.Shares() {
		q := t.queues[id]
		dst = q.Append(le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, id), q.epoch), q.touched))
	}
	return dst
}

// cutShares returns the queues of a checkpoint of any format, and the rest of it.
func cutShares(checkpoint []byte) (queues map[uint64]*sharedQueue, rest []byte, err error) {
	if len(checkpoint) < 8 || le.Uint64(checkpoint) != checkpointShared {
		return nil, checkpoint, nil
	}
	c := shareCursor(checkpoint[8:])
	queues = map[uint64]*sharedQueue{}
	for n, previous := c.U32(), uint64(0); n > 0 && c.OK(); n-- {
		id := c.U64()
		if len(queues) > 0 && id <= previous {
			c.Failf("queue %d after %d", id, previous)
		}
		queues[id], previous = &sharedQueue{epoch: c.U64(), touched: c.U64(), Progress: share.ReadProgress(&c)}, id
	}
	if len(queues) == 0 {
		c.Failf("empty table of queues")
	}
	return queues, c.Rest(), c.Err()
}

func (p *Replica) restoreShares(restored map[uint64]*sharedQueue) {
	if restored == nil && p.shares.Load() == nil {
		return
	}
	p.changeShares(func(queues map[uint64]*sharedQueue) {
		clear(queues)
		maps.Copy(queues, restored)
	})
}
