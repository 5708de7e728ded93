package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// SnapshotFile is one file of a copy of a log: a segment, or the beginning of the
// last one. Before and Chain tie its content: the chain covers the headers of
// the records, and they cover the bodies. Equal descriptions have equal bytes on all
// replicas.
type SnapshotFile struct {
	// Generation is the purge generation, BaseOffset the offset with which the
	// file begins. Repeated tells that the segment before begins with the same.
	Generation, BaseOffset uint64
	Repeated               bool
	// First and Last are the indexes of its records; Last is First-1 when it
	// has none.
	First, Last uint64
	// Term is the term of the entry before the first one.
	Term uint64
	// Before and Chain are the chain values at its start and at its end.
	Before, Chain uint64
	// Length is the number of bytes, with the file's header.
	Length int64
}

// Name is the path of the file below the directory of the log.
func (p *SnapshotFile) Name() string {
	return filepath.Join(p.Dir(), segmentName(p.BaseOffset, p.First, p.Repeated)+logSuffix)
}

// Dir is the directory of the file below the directory of the log.
func (p *SnapshotFile) Dir() string { return strconv.FormatUint(p.Generation, 10) }

// IndexName is the path of the sparse index that belongs to Name.
func (p *SnapshotFile) IndexName() string {
	return filepath.Join(p.Dir(), segmentName(p.BaseOffset, p.First, p.Repeated)+indexSuffix)
}

// Header is the header of the file.
func (p *SnapshotFile) Header(group uint64) []byte {
	b := make([]byte, record.SegmentHeaderSize)
	record.PutSegmentHeader(b, group, p.start())
	return b
}

func (p *SnapshotFile) start() record.State {
	return record.State{Index: p.First - 1, Term: p.Term, Offset: p.BaseOffset, Chain: p.Before, Generation: p.Generation,
		Pos: record.SegmentHeaderSize}
}

// SnapshotFiles describes what a copy of the log up to an index, which has to be
// applied, consists of, oldest first. What only waits to be deleted is left
// out. It may read a part of a file. Owner.
func (l *Log) SnapshotFiles(index uint64) ([]SnapshotFile, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	if index > l.applied {
		return nil, fmt.Errorf("%w: index %d, applied %d", ErrOutOfRange, index, l.applied)
	}
	end, err := l.stateAfter(index)
	if err != nil {
		return nil, err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	var out []SnapshotFile
	for i, s := range l.segs {
		if s.start.Index > index || s.start.Index == index && len(out) > 0 {
			break
		}
		st := s.end
		if st.Index > index || i == len(l.segs)-1 {
			st = end
			if s.start.Index == index {
				st = s.start
			}
		}
		last := st.Index == index
		if !last && l.droppable(s, index) && len(out) == 0 {
			continue
		}
		out = append(out, SnapshotFile{
			Generation: s.start.Generation, BaseOffset: s.start.Offset, Repeated: l.repeated(s),
			First: s.firstIndex(), Last: st.Index, Term: s.start.Term, Before: s.start.Chain, Chain: st.Chain, Length: st.Pos,
		})
		if last {
			break
		}
	}
	return out, nil
}

// droppable tells whether a sealed segment has nothing that a reader could
// want once a checkpoint at an index is there; l.mu is held.
func (l *Log) droppable(s *seg, index uint64) bool {
	return s.end.Index <= index && l.obsolete(s, index)
}

// repeated tells whether the segment's name has its first index.
func (l *Log) repeated(s *seg) bool {
	return filepath.Base(s.path) != segmentName(s.start.Offset, s.firstIndex(), false)
}

// VerifyError says that a file does not match its description.
type VerifyError struct {
	File     string
	Position int64
	Reason   string
}

// Error implements error.
func (e *VerifyError) Error() string {
	return fmt.Sprintf("copied segment %s failed verification at byte %d: %s", e.File, e.Position, e.Reason)
}

// VerifySnapshotFile reads the file below dir up to its Length and
// checks every byte of it: header, records, bodies and the chain. What does not
// fit is a *VerifyError. stop is asked now and then and ends the work with its
// error; nil = never.
func VerifySnapshotFile(fs vfs.FS, dir string, group uint64, p SnapshotFile, stop func() error) error {
	name := filepath.Join(dir, p.Name())
	bad := func(pos int64, format string, args ...any) error {
		return &VerifyError{name, pos, fmt.Sprintf(format, args...)}
	}
	f, err := fs.OpenFile(name, os.O_RDONLY)
	if vfs.IsNotExist(err) {
		return bad(0, "file is missing")
	}
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size < p.Length || p.Length < record.SegmentHeaderSize {
		return bad(size, "%d bytes instead of %d", size, p.Length)
	}
	header := make([]byte, record.SegmentHeaderSize)
	if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !bytes.Equal(header, p.Header(group)) {
		return bad(0, "header mismatch")
	}
	sc := &record.Scanner{File: f, State: p.start(), Chained: true, End: p.Length}
	var scratch []byte
	next := int64(0)
	for {
		if stop != nil && sc.State.Pos >= next {
			if err := stop(); err != nil {
				return err
			}
			next = sc.State.Pos + record.MaxReadSize
		}
		r, body, err := sc.Next()
		var broken *record.ScanError
		switch {
		case errors.Is(err, io.EOF):
			if sc.State.Index != p.Last || sc.State.Chain != p.Chain {
				return bad(sc.State.Pos, "ends with index %d and chain %x, expected %d and %x", sc.State.Index, sc.State.Chain, p.Last, p.Chain)
			}
			return nil
		case errors.As(err, &broken) && broken.Cause == nil:
			return bad(broken.Pos, "%s", broken.Reason)
		case err != nil:
			return err
		}
		if reason := record.VerifyBody(body, &r, &scratch); reason != "" {
			return bad(r.Pos, "%s", reason)
		}
	}
}

// ReadCheckpoint returns the body of the checkpoint at an index in dir,
// ErrNoCheckpoint when it is missing or not valid.
func ReadCheckpoint(fs vfs.FS, dir string, group, index uint64) ([]byte, error) {
	body, ok, err := readCheckpoint(fs, filepath.Join(dir, CheckpointName(index)), group, index)
	if vfs.IsNotExist(err) || err == nil && !ok {
		return nil, ErrNoCheckpoint
	}
	return body, err
}
