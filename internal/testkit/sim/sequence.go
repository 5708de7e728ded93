package sim

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// hasIdempotentProducers selects the one run in seven in which every second producer is a sequencer.
func hasIdempotentProducers(seed uint64) bool { return seed%7 == 5 }

// sequencer is the Sender of an idempotent producer. It uses neither request numbers nor the send barrier, so only the partition's
// producer table keeps its writes unique and in order. After any failure it sends all unacknowledged writes again.
type sequencer struct {
	port     *Port
	next     record.Sequence // of the next write
	queue    []*sequencedWrite
	conn     *Conn // to the primary; nil = it has to be found
	inFlight int
	routing  bool
}

type sequencedWrite struct {
	*Write

	sequence     record.Sequence
	sent, stored bool
}

func newSequencer(p *Port) Sender {
	return &sequencer{port: p, next: record.Sequence{Producer: uint64(p.l.p.number)}}
}

// Push implements Sender.
func (s *sequencer) Push(w *Write) {
	if len(s.queue) == 0 && s.port.l.p.c.w.chance(50) {
		s.next.Epoch, s.next.First = s.next.Epoch+1, 0
	}
	s.queue = append(s.queue, &sequencedWrite{Write: w, sequence: s.next})
	s.next.First += w.x.batch.Count()
	s.pump()
}

func (s *sequencer) pump() {
	for len(s.queue) > 0 && s.queue[0].stored {
		s.queue = s.queue[1:]
	}
	if s.conn == nil || s.conn.Over() {
		s.conn = nil
		if len(s.queue) > 0 && s.inFlight == 0 && !s.routing {
			s.routing = true
			s.route(0)
		}
		return
	}
	for _, w := range s.queue[:min(len(s.queue), partition.RememberedBatches)] {
		if !w.sent && !w.stored {
			s.send(w)
		}
	}
}

// route connects to the primary, beginning with a node that is said to be it; 0 = any.
func (s *sequencer) route(node int) {
	if node == 0 {
		node = 1 + s.port.l.p.c.w.rng.IntN(s.port.Nodes())
	}
	retry := func(node int) {
		s.port.After(s.port.Between(10*time.Millisecond, 100*time.Millisecond), func() { s.route(node) })
	}
	k := s.port.Dial(node, wire.U128{})
	if k == nil {
		retry(0)
		return
	}
	k.Free()
	k.Route(func(r Reply) {
		switch {
		case r.Code == wire.ErrResourceNotFound:
			s.port.l.close()
		case r.Leader != node:
			k.Close()
			retry(r.Leader)
		default:
			s.conn, s.routing = k, false
			s.pump()
		}
	})
}

func (s *sequencer) send(w *sequencedWrite) {
	batch, k := w.Batch(), s.conn
	record.PutSequence(batch, w.sequence)
	w.sent = true
	s.inFlight++
	s.port.Say("write %d as %+v", w.x.mark.write, w.sequence)
	k.Send(0, batch, func(r Reply) {
		s.inFlight--
		w.sent = false
		switch {
		case r.Code == command.ErrProducerFenced:
			s.port.l.p.c.ledger(s.port.l.id).fail("group %s: %v is fenced in its producer's newest epoch", s.port.l.id, w.x.mark)
		case r.Lost || r.Code != 0: // also a gap: an earlier write was refused, or the node is no longer the primary
			s.conn = nil
			k.Close()
		case !s.port.l.closed:
			w.stored = true
			w.Stored(r.Offset)
		}
		s.pump()
	})
}

// checkSequence checks that a committed batch continues its producer's sequence, so that each sequence number is stored once and in order.
func (l *ledger) checkSequence(b wire.Batch) {
	got, _, ok := record.SequenceOf(b)
	if !ok {
		return
	}
	at := slices.IndexFunc(l.sequences, func(s record.Sequence) bool { return s.Producer == got.Producer })
	if at < 0 {
		at, l.sequences = len(l.sequences), append(l.sequences, record.Sequence{Producer: got.Producer})
	}
	if want := l.sequences[at]; got != want && (got.Epoch <= want.Epoch || got.First != 0) {
		l.fail("group %s: %+v is stored where %+v or a newer epoch is due", l.id, got, want)
	}
	got.First += b.Count()
	l.sequences[at] = got
}
