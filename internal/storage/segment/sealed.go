package segment

import (
	"context"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// SealedFile reads the file of a sealed segment, from any goroutine. It holds no handle between reads and does not keep the segment
// from being deleted; reads then fail with reader.ErrGone.
type SealedFile struct {
	Path       string
	Start, End record.State // before its first record and after its last

	source reader.Source
}

// SealedFile returns the segment that ends at an index, if that is sealed and completely written.
func (l *Log) SealedFile(lastIndex uint64) (SealedFile, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	at := l.segmentOf(lastIndex)
	if l.usable() != nil || at < 0 || at >= len(l.segs)-1 || l.segs[at].end.Index != lastIndex || lastIndex > l.written {
		return SealedFile{}, false
	}
	s := l.segs[at]
	return SealedFile{Path: s.path + logSuffix, Start: s.start, End: s.end, source: s.source}, true
}

// ReadAt implements io.ReaderAt.
func (s SealedFile) ReadAt(p []byte, pos int64) (int, error) {
	f, err := s.source.Open(context.Background())
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.ReadAt(p, pos)
}
