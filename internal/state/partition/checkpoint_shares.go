package partition

import (
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/state/share"
)

// checkpointShared is the format of a partition with queues. A checkpoint of another format follows it.
//
//	[format:4][copies:4][queues:4], then per queue, ascending: [id:8][epoch:8][entry time of its last record:8][share.Progress]
//	then, ascending, the [id:8] of each that is a copy, from version 12 on
const checkpointShared = 11

func (p *Replica) appendShares(dst []byte) []byte {
	t := p.shares.Load()
	if t == nil {
		return dst
	}
	copies := slices.DeleteFunc(p.Shares(), func(id uint64) bool { return !t.queues[id].copied })
	dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, checkpointShared), uint32(len(copies))), uint32(len(t.queues)))
	for _, id := range p.Shares() {
		q := t.queues[id]
		dst = q.Append(le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, id), q.epoch), q.touched))
	}
	for _, id := range copies {
		dst = le.AppendUint64(dst, id)
	}
	return dst
}

// cutShares returns the queues of a checkpoint of any format, and the rest of it.
func cutShares(checkpoint []byte) (queues map[uint64]*sharedQueue, rest []byte, err error) {
	if len(checkpoint) < 8 || le.Uint32(checkpoint) != checkpointShared {
		return nil, checkpoint, nil
	}
	c := recordCursor(checkpoint[8:])
	queues = map[uint64]*sharedQueue{}
	for n, previous := c.U32(), uint64(0); n > 0 && c.OK(); n-- {
		id := c.U64()
		if len(queues) > 0 && id <= previous {
			c.Failf("queue %d after %d", id, previous)
		}
		queues[id], previous = &sharedQueue{epoch: c.U64(), touched: c.U64(), Progress: share.ReadProgress(&c)}, id
	}
	for n, lowest := le.Uint32(checkpoint[4:]), uint64(0); n > 0 && c.OK(); n-- {
		if id := c.U64(); queues[id] == nil || id < lowest {
			c.Failf("copy %d is unknown or out of order", id)
		} else {
			queues[id].copied, lowest = true, id+1
		}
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
