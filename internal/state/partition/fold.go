package partition

import (
	"cmp"
	"math"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// folder gathers the offset writes of a loop turn. It is empty until the first write, and gives large memory back, so that
// partitions without offset traffic cost nothing.
type folder struct {
	kept     []*OffsetWrite    // admitted, to be folded
	requests []replica.Request // result of Fold
	commands []command
	lastOf   map[offsetKey]int32 // newest command of a key in commands
	open     int32               // commands from here on, behind the last deletion, take further writes
	record   []byte
	results  []wire.ErrorCode // of the entry that is being applied
}

// foldedKept is the number of writes up to which the folder keeps its memory for the next turn.
const foldedKept = 1024

// folder allocates the folder on first use, so that partitions without committed offsets stay small.
func (p *Replica) folder() *folder {
	if p.fold == nil {
		p.fold = new(folder)
	}
	return p.fold
}

// drop empties the folder, which may be nil, and returns what was kept.
func (f *folder) drop() []*OffsetWrite {
	if f == nil {
		return nil
	}
	kept := f.kept
	f.kept = nil
	return kept
}

// place finds the command that carries w, adding one when needed, and returns its position.
//
// Two writes share a command only when neither carries an identity and no other command touches the key between them, so
// that every result and the final offset are what they would have been one by one. Nor across a deletion of any key: it
// makes room, and a write that found none before it may succeed behind it. With a purge in flight (merge = false) none do:
// the offsets that were valid at admission may not be any more, each for itself.
func (f *folder) place(w *OffsetWrite, merge bool) int32 {
	c := w.command()
	if i, ok := f.lastOf[c.target]; ok && merge && i >= f.open && f.commands[i].absorb(c) {
		return i
	}
	i := int32(len(f.commands))
	f.commands = append(f.commands, c)
	f.lastOf[c.target] = i
	if c.op == opDelete {
		f.open = i + 1
	}
	return i
}

// command is the write as it stands in the log.
func (w *OffsetWrite) command() command {
	c := command{op: w.Op.command(), target: offsetKey{w.Kind, w.Key}, offset: w.Offset}
	if !w.Op.hasOffset() && w.Op != CopyOffset {
		c.offset = 0
	}
	if c.nameable() {
		c.name = w.Name
	}
	if w.Request != 0 {
		c.from, c.request = w.from, w.Request
	}
	return c
}

// hasOffset reports whether the write names the offset of a message.
func (o WriteOp) hasOffset() bool { return o == StoreOffset || o == RaiseOffset }

func (o WriteOp) command() commandOp {
	switch o {
	case DeleteOffset:
		return opDelete
	case RaiseOffset:
		return opRaise
	case RewindOffset:
		return opRewind
	case CopyOffset:
		return opCopy
	default:
		return opStore
	}
}

func (o commandOp) merges() bool { return o == opStore || o == opRaise }

// absorb merges a later write into c where one command can stand for both.
func (c *command) absorb(later command) bool {
	if c.request != 0 || later.request != 0 || !c.op.merges() || !later.op.merges() {
		return false
	}
	c.name = cmp.Or(later.name, c.name)
	if later.op == opStore {
		c.op, c.offset = opStore, later.offset
		return true
	}
	c.offset = max(c.offset, later.offset)
	return true
}

// admitWrite answers an offset write or keeps it for Fold.
func (p *Replica) admitWrite(w *OffsetWrite) {
	switch {
	case !p.leading, w.Turn.forgotten(w.Key), len(p.folder().kept) >= cmp.Or(int(p.cfg.Folded), DefaultFolded):
		w.Fail(replica.ErrNotAdmitted)
		return
	case !validKind(w.Kind), w.Op > CopyOffset, len(w.Name) > math.MaxUint8:
		w.Fail(wire.ErrInvalidCommand)
		return
	}
	c := w.command()
	body := c.content()
	if c.request != 0 {
		same := func(e remembered) bool { return e.content == body }
		w.from = p.identityOf(w, same)
		// Before precheck: a replay gets the answer of the first run, not one of today's state.
		v, o := p.dedup.judge(w.from, c.request, p.dedupTime(), same)
		switch v {
		case admit:
		case duplicate:
			w.Duplicate = true
			p.completeWrite(w, o.code())
			return
		case unknown:
			w.Fail(wire.ErrTransientNotCommitted)
			return
		case tooOld:
			w.Fail(ErrTooOld)
			return
		case refuse:
			p.refuse(w, w.from)
			return
		}
	}
	if code, done := p.precheck(w, c.target); done {
		p.completeWrite(w, code)
		return
	}
	if c.request != 0 {
		p.begin(w.from, remembered{c.request, writeOutcome(0), body})
	}
	p.fold.kept = append(p.fold.kept, w)
	p.writing++
}

// identityOf selects the row that decides on an offset write. One that an earlier release has logged is in that of the client's sends.
func (p *Replica) identityOf(w *OffsetWrite, same func(remembered) bool) identity {
	shared := identity{w.Client, w.User}
	if p.dedup.knows(shared, w.Request, same) {
		return shared
	}
	return shared.forOffsetWrites()
}

// completeWrite gives an offset write its final result.
func (p *Replica) completeWrite(w *OffsetWrite, code wire.ErrorCode) {
	if code != 0 {
		w.Err = code
	}
	w.Receipt = p.receipt()
	w.finish()
}

// precheck answers what the applied state already decides, so that it costs no entry. While other writes are on their way
// the stored offsets are about to change, and only apply can tell.
func (p *Replica) precheck(w *OffsetWrite, target offsetKey) (code wire.ErrorCode, done bool) {
	if w.Op.hasOffset() && w.Kind != external && w.Offset >= p.state.next {
		// A message that is admitted and not applied here yet may have been read on a follower with a faster disk.
		return wire.ErrInvalidOffset, w.Offset >= p.admitNext
	}
	if p.writing > 0 {
		return 0, false
	}
	stored, ok := p.offsets.stored[target]
	switch {
	case w.Op == DeleteOffset:
		return wire.ErrConsumerOffsetNotFound, !ok
	case !ok:
		return wire.ErrTooManyConsumerOffsets, p.offsets.count(target.kind) >= p.cfg.OffsetKeys
	case w.Op == RaiseOffset:
		return 0, stored.next() > w.Offset // nothing to raise
	}
	return 0, false
}

// Fold turns the offset writes of this turn into one entry and returns it with its requests in admission order. Of writes
// without identity that follow each other on one key only the newest offset is kept; every write with an identity stays
// visible, because apply remembers its request. Both results are valid until the next Fold.
func (p *Replica) Fold() ([]byte, []replica.Request) {
	p.tellRetain() // under load a tick is many segments away
	f := p.fold
	if f == nil || len(f.kept) == 0 {
		return nil, nil
	}
	if cap(f.requests) > foldedKept {
		*f = folder{kept: f.kept}
	}
	if f.lastOf == nil {
		f.lastOf = make(map[offsetKey]int32)
	}
	p.admitTime = p.entryTime()

	clear(f.requests)
	f.requests, f.commands, f.open = f.requests[:0], f.commands[:0], 0
	for _, w := range f.kept {
		w.folded = f.place(w, !p.purging)
		f.requests = append(f.requests, w)
	}
	clear(f.lastOf)
	clear(f.kept)
	f.kept = f.kept[:0]
	if cap(f.kept) > foldedKept {
		f.kept = nil
	}

	f.record = appendCommands(record.AppendControl(f.record[:0], record.KindCommands, nil), p.admitTime, p.cfg.OffsetKeys, f.commands)
	return f.record, f.requests
}
