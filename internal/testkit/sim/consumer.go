package sim

import (
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// consumer is a client that reads one partition after the other, and keeps its offset there. It does one thing at a time,
// so it always knows what its stored offset is.
type consumer struct {
	caller
	key     uint32
	request uint64
	group   replica.GroupID
	next    uint64
	stored  map[replica.GroupID]position
	writes  replica.GroupID // where a write is under way
	stopped bool
	idle    bool
}

// position is a stored offset, if there is one.
type position struct {
	there      bool
	offset     uint64
	generation uint64 // of the purge that it comes after: the next one takes it away
	unsure     bool   // there was one while it was written
	since      time.Duration
}

func (c *cluster) addConsumer() {
	key := uint32(len(c.consumers))
	q := &consumer{caller: c.caller(wire.U128{Lo: uint64(key), Hi: 1 << 40}), key: key, stored: map[replica.GroupID]position{}}
	c.consumers = append(c.consumers, q)
	q.rest()
}

// pause is how long a client that reads does nothing.
func (c *cluster) pause() time.Duration {
	return max(c.w.between(10*time.Millisecond, 150*time.Millisecond), c.rest-c.w.now)
}

func (q *consumer) rest() {
	q.idle = true
	q.c.w.after(q.c.pause(), q.consume)
}

func (q *consumer) consume() {
	w := q.c.w
	ids := q.c.partitions()
	if q.stopped || len(ids) == 0 {
		if !q.stopped {
			q.rest()
		}
		return
	}
	q.idle = false
	if q.group == 0 || w.chance(20) || q.c.ledger(q.group).deleted {
		q.group, q.next = ids[w.rng.IntN(len(ids))], 0
	}
	switch w.rng.IntN(8) {
	case 0, 1:
		if n := len(q.c.ledger(q.group).now().marks); n > 0 {
			q.store(partition.StoreOffset, uint64(w.rng.IntN(n)))
			return
		}
		q.rest()
	case 2:
		if w.chance(4) {
			q.store(partition.DeleteOffset, 0)
			return
		}
		q.check()
	case 3:
		q.glance()
	default:
		q.poll()
	}
}

// ask is for what may find the partition deleted.
func (q *consumer) ask(do func(k *conn, done func(answer)), then func(answer)) {
	q.caller.ask(do, func(a answer) {
		if a.gone {
			q.group, q.writes = 0, 0
			q.rest()
			return
		}
		then(a)
	})
}

// poll reads on at the primary, which has to show what was acknowledged before.
func (q *consumer) poll() {
	l := q.c.ledger(q.group)
	var e *era
	var acknowledged uint64
	query := partition.PollQuery{Strategy: wire.PollingStrategy{Kind: wire.StrategyOffset, Value: q.next}, Count: 100, MaxBytes: 1 << 16}
	q.ask(func(k *conn, done func(answer)) {
		e = l.now()
		acknowledged = e.acked
		k.poll(q.group, true, query, done)
	}, func(a answer) {
		if a.generation != e.generation {
			q.next = 0 // offsets begin again
			q.rest()
			return
		}
		if acknowledged > 0 && a.offset+1 < acknowledged {
			q.c.w.fail("group %s: a poll at the primary ends at offset %d, %d was acknowledged before", l.id, a.offset, acknowledged-1)
		}
		q.c.acks++
		q.next += uint64(a.count)
		q.rest()
	})
}

// glance reads from any replica.
func (q *consumer) glance() {
	w := q.c.w
	k := q.conn(1 + w.rng.Uint64N(uint64(len(q.c.nodes))))
	if k == nil {
		q.rest()
		return
	}
	kinds := []wire.StrategyKind{wire.StrategyFirst, wire.StrategyLast, wire.StrategyOffset}
	query := partition.PollQuery{Strategy: wire.PollingStrategy{Kind: kinds[w.rng.IntN(3)], Value: q.next}, Count: 50, MaxBytes: 1 << 16}
	k.poll(q.group, false, query, func(answer) { q.rest() })
}

// store writes the offset or deletes it, until the outcome is certain.
func (q *consumer) store(op partition.WriteOp, offset uint64) {
	q.request++
	group, unknown := q.group, false
	since, generation := q.c.w.now, q.c.ledger(group).now().generation
	q.writes = group
	q.ask(func(k *conn, done func(answer)) {
		k.write(group, q.request, op, requester{kind: wire.ConsumerSingle, key: q.key}, offset, func(a answer) {
			unknown = unknown || a.lost || a.code == wire.ErrTransientNotCommitted
			if a.code != 0 && !unknown {
				q.request++
			}
			done(a)
		})
	}, func(a answer) {
		if a.code == 0 {
			q.c.acks++
			q.stored[group] = position{op == partition.StoreOffset, offset, a.generation, a.generation != generation, since}
		}
		q.writes = 0
		q.rest()
	})
}

// check reads the stored offset.
func (q *consumer) check() {
	group := q.group
	q.ask(func(k *conn, done func(answer)) { k.stored(group, q.key, done) }, func(a answer) {
		q.c.acks++
		q.compare(group, a)
		q.rest()
	})
}

// compare looks whether a stored offset is the one that was acknowledged last.
func (q *consumer) compare(group replica.GroupID, a answer) {
	want := q.stored[group]
	switch {
	case a.generation < want.generation, a.generation == want.generation && want.unsure:
		return
	case a.generation > want.generation:
		want = position{}
	}
	if a.stored != want.there || a.offset != want.offset {
		q.c.w.fail("group %s: the stored offset of consumer %d is %d (%t), acknowledged was %+v", group, q.key, a.offset, a.stored, want)
	}
}
