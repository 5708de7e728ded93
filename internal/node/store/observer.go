package store

import (
	"slices"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// Observer connects a feature with the local partitions. Its functions may be nil. They run on a shard or under the store's lock, so they
// must not block or look up a partition.
type Observer struct {
	// Changed means that a partition may have background work: it has started, become the primary or sealed a segment, or its topic has
	// changed. The partition need not be running.
	Changed func(*Partition)
	// Progressed means that a read may have a different result, also because the replica has stopped or a step-down has ended.
	Progressed func(*Partition)
	// PrepareStepDown can delay the planned end of a term until it calls ready. Only one observer may have it.
	PrepareStepDown func(p *Partition, ready func()) (wait bool)
	// AdmitBytes can refuse a producer's batch, as a full disk would, unless ReserveBytes has accepted it.
	AdmitBytes func(p *Partition, bytes int, reserved bool) bool
	// ReserveBytes makes that decision before the batch is queued, so that its producer can wait and retry. release, unless it is nil, is
	// called once the batch has left the queue. Only one observer may have it.
	ReserveBytes func(p *Partition, bytes int, retry bool) (release func(), ok bool)
	// Stopped is called once the partition is [Replica.Deleted].
	Stopped func(*Partition)
}

// Recheck has the observers check the partition for background work. It does not block.
func (p *Partition) Recheck() {
	for _, o := range p.store.observers {
		if o.Changed != nil {
			o.Changed(p)
		}
	}
}

func (p *Partition) reportProgress() {
	for _, o := range p.store.observers {
		if o.Progressed != nil {
			o.Progressed(p)
		}
	}
}

func (p *Partition) reportStop() {
	for _, o := range p.store.observers {
		if o.Stopped != nil {
			o.Stopped(p)
		}
	}
}

func (p *Partition) admitBytes(bytes int, reserved bool) bool {
	return !slices.ContainsFunc(p.store.observers, func(o Observer) bool { return o.AdmitBytes != nil && !o.AdmitBytes(p, bytes, reserved) })
}

func (p *Partition) reserveBytes(bytes int, retry bool) (release func(), ok bool) {
	for _, o := range p.store.observers {
		if o.ReserveBytes != nil {
			return o.ReserveBytes(p, bytes, retry)
		}
	}
	return nil, true
}

// SteppingDown reports whether the primary is preparing the planned end of its term.
func (p *Partition) SteppingDown() bool { return p.steppingDown.Load() }

// shareHost implements partition.ShareHost. The holds of queues follow from the catalog, so retention knows them before a queue is open.
type shareHost struct{ p *Partition }

func (h shareHost) RetainingQueues() (ids []uint64) {
	cat := h.p.store.Catalog()
	if t, _, exists := h.p.find(cat); exists {
		for _, sub := range t.Subscriptions() {
			if cat.Queue(sub.Queue).Settings.HoldRetention {
				ids = append(ids, sub.ID)
			}
		}
	}
	return ids
}

func (h shareHost) SetProgressBytes(ranges, timetables int) {
	accounts := h.p.store.cfg.Memory
	accounts[memory.Groups].Adjust(int64(ranges) - h.p.progressBytes.Swap(int64(ranges)))
	accounts[memory.Schedules].Adjust(int64(timetables) - h.p.scheduleBytes.Swap(int64(timetables)))
}

func (h shareHost) PrepareStepDown(ready func()) (wait bool) {
	h.p.steppingDown.Store(true)
	return slices.ContainsFunc(h.p.store.observers, func(o Observer) bool { return o.PrepareStepDown != nil && o.PrepareStepDown(h.p, ready) })
}

func (h shareHost) EndStepDown() {
	h.p.steppingDown.Store(false)
	h.p.reportProgress()
}
