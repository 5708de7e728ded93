package segment

// BytesFrom returns an upper bound of the stored size of the entries from index on, without I/O. It is exact for cached entries, and
// within record.IndexInterval in the active segment. Owner.
func (l *Log) BytesFrom(index uint64) (bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	at := l.segmentOf(index)
	if at < 0 || index > l.active().end.Index {
		return 0
	}
	s := l.segs[at]
	for _, later := range l.segs[at:] {
		bytes += later.end.Pos - later.start.Pos
	}
	from := s.start.Pos
	if i := l.itemOf(index); i >= 0 {
		from = l.items[i].pos()
	} else if i := s.entries.ByIndex(index - s.firstIndex()); i >= 0 {
		from = int64(s.entries[i].Pos)
	}
	return bytes - (from - s.start.Pos)
}
