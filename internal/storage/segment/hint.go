package segment

import (
	"path/filepath"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// A hint is data that a state machine has derived from the log up to an index, and can derive again. Its file names the chain value at that
// index, so it is valid for any log with the same entries and for no other. Nothing that changes or replaces a log has to know of it.
const (
	hintName       = "times.hint"
	hintMagic      = "WPHINT\x00"
	hintVersion    = "\x01"
	hintHeaderSize = 32
	maxHintFile    = 1 << 20
)

// WriteHint replaces the log's hint by one for an applied index. It may run on any goroutine, one at a time, while the log is open.
func (l *Log) WriteHint(index uint64, body []byte) error {
	b, err := l.hintHeader(index)
	if err != nil {
		return err
	}
	b = append(b, body...)
	return vfs.ReplaceFile(l.fs, filepath.Join(l.dir, hintName), le.AppendUint64(b, xxh3.Hash(b)))
}

// ReadHint returns the body of the log's hint, or nil unless that is intact and describes only entries of this log up to an applied index.
func (l *Log) ReadHint(applied uint64) []byte {
	b, err := vfs.ReadFile(l.fs, filepath.Join(l.dir, hintName), maxHintFile)
	end := len(b) - 8
	if err != nil || end < hintHeaderSize || le.Uint64(b[end:]) != xxh3.Hash(b[:end]) {
		return nil
	}
	index := le.Uint64(b[16:])
	if index > applied {
		return nil
	}
	if header, err := l.hintHeader(index); err != nil || string(header) != string(b[:hintHeaderSize]) {
		return nil
	}
	return b[hintHeaderSize:end]
}

func (l *Log) hintHeader(index uint64) ([]byte, error) {
	st, err := l.stateAfter(index)
	return le.AppendUint64(le.AppendUint64(le.AppendUint64([]byte(hintMagic+hintVersion), l.o.Group), index), st.Chain), err
}
