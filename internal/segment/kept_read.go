package segment

import (
	"errors"
	"iter"
	"slices"
)

// KeptRuns returns the messages of the kept record at an applied index. It fails with ErrTrimmed if the record has been deleted, and
// returns no messages if its loss was accepted (TrimToFirst).
func (l *Log) KeptRuns(index uint64) (Runs, error) {
	record, restoredIn, err := l.loadKept(index)
	if record == nil {
		return nil, err
	}
	runs, err := openKept(record)
	if restoredIn != 0 {
		runs.setTerm(restoredIn) // a term of the original cluster could be above the leader's, which stalls Kafka's consumers
	}
	return runs, err
}

// loadKept returns a decrypted copy of the kept record at an index, and its term if it was restored from a backup.
func (l *Log) loadKept(index uint64) (record []byte, restoredIn uint64, err error) {
	e, err := l.copyEntry(index)
	if errors.Is(err, ErrTrimmed) {
		l.mu.RLock()
		defer l.mu.RUnlock()
		if l.images.lost {
			return nil, 0, nil
		}
		if damage := l.checkImage(); damage != nil {
			err = damage
		}
	}
	if err != nil {
		return nil, 0, err
	}
	if kind, body, _ := ParseControl(e.Data); kind == KindKept {
		record = body
	} else {
		record, restoredIn = e.Data, e.Term
	}
	if !IsData(record) || !IsKept(record) {
		return nil, 0, errKept
	}
	if err := l.o.Keys.Decrypt(record); err != nil {
		return nil, 0, err
	}
	return record, restoredIn, nil
}

// copyEntry returns a verified copy of an applied entry.
func (l *Log) copyEntry(index uint64) (Entry, error) {
	l.mu.RLock()
	at, err := l.segmentOf(index), l.usable()
	if err == nil && at < 0 {
		err = ErrTrimmed
	}
	if err != nil {
		l.mu.RUnlock()
		return Entry{}, err
	}
	if i := l.itemOf(index); i >= 0 {
		defer l.mu.RUnlock()
		return Entry{Index: index, Term: l.items[i].st.term, Data: slices.Clone(l.items[i].data)}, nil
	}
	s := l.segs[at]
	l.mu.RUnlock()
	e, err := l.readEntry(s, index)
	return e, asDamage(s.path+logSuffix, err)
}

// readEntry reads an entry that has left the tail cache. Unlike readEntries, it may be called from any goroutine.
func (l *Log) readEntry(s *seg, index uint64) (Entry, error) {
	sc, done, err := l.scanFrom(s, index)
	if err != nil {
		return Entry{}, err
	}
	defer done()
	if sc, err = l.skipTo(s, sc, index); err != nil {
		return Entry{}, err
	}
	r, err := sc.peek()
	if err != nil {
		return Entry{}, unexpectedEnd(sc, err)
	}
	sc = &scanner{f: sc.f, st: sc.st, end: r.pos + r.length, buf: make([]byte, r.length)}
	b, err := sc.read(&r)
	if err != nil {
		return Entry{}, err
	}
	if reason := verifyBody(b, &r, new([]byte)); reason != "" {
		return Entry{}, r.corrupt(reason)
	}
	return Entry{Index: index, Term: r.term, Data: entryData(b, &r)}, nil
}

// ReadImage is Read for the kept records at the given indexes. It skips the offsets that compaction has deleted, and reports whether dst
// can take more after the last record. AsStored returns each run as an Iggy batch, which may be a slice. AsExport returns the kept
// records, beginning no earlier than start.
func (l *Log) ReadImage(
	dst *ReadBuffer, indexes iter.Seq[uint64], start, from uint64, maxCount uint32, maxBytes int,
) (more bool, err error) {
	dst.next, dst.limit, dst.left, dst.room = from, ^uint64(0), maxCount, maxBytes
	for index := range indexes {
		if dst.Form == AsExport {
			return false, l.exportKept(dst, index, start)
		}
		runs, err := l.cachedRuns(dst.Unpacker, index)
		for run := range runs.from(dst.next) {
			if more, err = dst.takeRun(&run); !more {
				return false, dst.unlessServed(err)
			}
		}
		if err != nil {
			return false, dst.unlessServed(err)
		}
	}
	return dst.wants(), nil
}

// unlessServed drops an error if the result has messages: those are served, and the next read reports it.
func (b *ReadBuffer) unlessServed(err error) error {
	if b.Count > 0 {
		return nil
	}
	return err
}

// CachedRuns is KeptRuns through a cache, which may be nil. The result must not be changed.
func (l *Log) CachedRuns(cache *Unpacker, index uint64) (Runs, error) {
	indexed, err := l.cachedRuns(cache, index)
	runs, _ := indexed.split()
	return runs, err
}

func (l *Log) cachedRuns(cache *Unpacker, index uint64) (indexedRuns, error) {
	key := outlineKey{l.o.Group, index} // other keys have a hash in place of the index
	if runs := cache.cached(key); runs != nil {
		return runs, nil
	}
	runs, err := l.KeptRuns(index)
	if runs == nil {
		return nil, err
	}
	indexed := indexRuns(runs)
	if cache != nil {
		cache.insert(key, indexed)
	}
	return indexed, err
}

// takeRun adds the wanted messages of a run as a batch of their own. It reports whether more can follow.
func (b *ReadBuffer) takeRun(run *Run) (more bool, err error) {
	if run.Next() <= b.next {
		return true, nil
	}
	first := max(b.next, run.First())
	var from, size int
	var count uint32
	for m, frame := range run.Messages() {
		if m.Offset < first {
			from += len(frame)
			continue
		}
		if count == b.left || headerSize+size+len(frame) > b.room && b.Count+count > 0 {
			break
		}
		size, count = size+len(frame), count+1
	}
	if count == 0 {
		return false, nil
	}
	if err := b.admit(headerSize + size); err != nil {
		return false, err
	}
	at := b.alloc(headerSize + size)
	batch := b.arena[at : at+headerSize+size : at+headerSize+size]
	clear(batch[:headerSize])
	copy(batch[headerSize:], run.Frames[from:])
	le.PutUint64(batch[offPartition:], uint64(b.Partition))
	le.PutUint64(batch[offBaseOffset:], run.Base)
	le.PutUint64(batch[offBaseTimestamp:], run.Time)
	le.PutUint64(batch[offOriginTime:], run.Origin)
	le.PutUint64(batch[offBatchLength:], uint64(len(batch)))
	le.PutUint32(batch[offCount:], count)
	le.PutUint64(batch[offChecksum:], batchChecksum(batch, batch[headerSize:], &b.scratch))
	if b.Form == AsStored {
		le.PutUint32(batch[offStampKind:], stampData)
		b.stored = append(b.stored, Record{Data: batch, Term: run.Term, AppendTime: run.AppendTime})
		b.Bytes += len(batch)
	} else {
		b.addOwn(b.arena, at, at+len(batch))
	}
	b.room -= len(batch)
	b.next = first
	return b.took(uint64(count), run.Next()), nil
}

// exportKept adds one kept record. It counts as at least one message, so that the result is not taken for empty.
func (l *Log) exportKept(dst *ReadBuffer, index, start uint64) error {
	record, _, err := l.loadKept(index)
	if record == nil {
		if err == nil {
			err = ErrTrimmed
		}
		return err
	}
	if KeptOf(record).Base < start {
		if record, err = keptFrom(record, start); err != nil {
			return err
		}
	}
	if err := dst.admit(len(record)); err != nil {
		return err
	}
	k := KeptOf(record)
	clear(record[offTerm:offExtension])
	dst.add(record)
	dst.First, dst.Last, dst.Count = k.Base, k.Next-1, max(k.Messages, 1)
	return nil
}

// keptFrom returns a decrypted kept record without the messages below an offset.
func keptFrom(record []byte, start uint64) ([]byte, error) {
	runs, err := openKept(record)
	if err != nil {
		return nil, err
	}
	var builder KeptBuilder
	k := KeptOf(record)
	k.Base, k.Messages = start, 0
	for run := range runs.All() {
		for m, frame := range run.Messages() {
			if m.Offset >= start {
				builder.Add(&run, frame)
				k.Messages++
			}
		}
	}
	return builder.Finish(nil, uint32(le.Uint64(record[offPartition:])), k), nil
}
