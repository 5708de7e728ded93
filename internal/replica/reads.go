package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
)

// readQueue holds the callers of VerifyLeader while raft proves the leadership by a round of heartbeats (ReadIndex).
type readQueue struct {
	waits  []readWait
	seq    uint64 // of the newest request
	unsent bool   // that request has not left the node yet
}

type readWait struct {
	done  chan<- error // capacity 1
	seq   uint64
	index uint64 // that must be applied; 0 = not known yet
}

// add queues a caller, and returns the context for a new ReadIndex request if one is needed. Callers share a request until it is sent.
// After that it proves nothing to a new caller, because another node may be elected between the responses and the call.
func (q *readQueue) add(done chan<- error) (request []byte) {
	if !q.unsent {
		q.seq++
		q.unsent, request = true, le.AppendUint64(nil, q.seq)
	}
	q.waits = append(q.waits, readWait{done: done, seq: q.seq})
	return request
}

// confirm takes raft's response to a request, which also covers all earlier ones.
func (q *readQueue) confirm(rs raft.ReadState, applied uint64) {
	if len(rs.RequestCtx) != 8 {
		return
	}
	for i := range q.waits {
		if w := &q.waits[i]; w.seq <= le.Uint64(rs.RequestCtx) && w.index == 0 {
			w.index = rs.Index
		}
	}
	q.release(applied)
}

// release answers the confirmed callers for whom the Machine has applied everything that was committed at the time of their request.
func (q *readQueue) release(applied uint64) {
	q.waits = slices.DeleteFunc(q.waits, func(w readWait) bool {
		if w.index == 0 || w.index > applied {
			return false
		}
		w.done <- nil
		return true
	})
}

func (q *readQueue) fail(err error) {
	for _, w := range q.waits {
		w.done <- err
	}
	q.waits = nil
}
