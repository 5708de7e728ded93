package segment

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// FindKey looks for a batch that is encrypted with a key, in all segments below a directory: it reads their headers. The
// file is empty when there is none.
func FindKey(fs vfs.FS, dir string, id record.KeyID) (file string, offset uint64, err error) {
	return findBatch(fs, dir, func(used record.KeyID) bool { return used == id })
}

// findBatch is FindKey for the first batch whose key matches.
func findBatch(fs vfs.FS, dir string, match func(record.KeyID) bool) (file string, offset uint64, err error) {
	entries, err := fs.List(dir)
	if err != nil {
		return "", 0, err
	}
	for _, e := range entries {
		name := filepath.Join(dir, e.Name)
		if e.Dir && e.Name != vfs.LostAndFound {
			file, offset, err = findBatch(fs, name, match)
		} else if _, _, segment := parseSegmentName(e.Name); segment {
			file, offset, err = findKey(fs, name, match)
		}
		if file != "" || err != nil {
			return file, offset, err
		}
	}
	return "", 0, nil
}

func findKey(fs vfs.FS, name string, match func(record.KeyID) bool) (file string, offset uint64, err error) {
	f, err := fs.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return "", 0, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return "", 0, err
	}
	header := make([]byte, record.SegmentHeaderSize)
	if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return "", 0, err
	}
	_, start, reason := record.ParseSegmentHeader(header)
	if reason != "" {
		return "", 0, nil
	}
	sc := &record.Scanner{File: f, State: start, Chained: true, End: size, HeadersOnly: true}
	search := record.HeaderSearch{File: f, End: size}
	for {
		before := sc.State
		r, b, err := sc.Next()
		if err == nil {
			if r.Kind == record.KindKept {
				b = make([]byte, record.HeaderSize)
				if _, err := f.ReadAt(b, r.Pos+record.ControlHeaderSize); err != nil {
					return "", 0, err
				}
			}
			if r.IsData() || r.Kind == record.KindKept {
				if used, encrypted := record.KeyOf(b); encrypted && match(used) {
					return name, record.BaseOffset(b), nil
				}
			}
			continue
		}
		if errors.Is(err, io.EOF) {
			return "", 0, nil
		}
		// An unreadable batch may need the key.
		if broken, ok := errors.AsType[*record.ScanError](err); !ok || broken.Cause != nil {
			return "", 0, record.AsCorruption(name, err)
		}
		// Any valid header counts: to miss a batch that needs the key is worse than to find one in a payload.
		next, ok, err := search.Next(before.Pos + 1)
		if err = errors.Join(err, search.Unreadable); err != nil || !ok {
			return "", 0, err
		}
		sc.State, sc.OffsetUnknown = before.SkipTo(&next), true
	}
}

// AdmitKeys is record.Keys.AdmitKey for every batch in the segments below a directory.
func AdmitKeys(keys *record.Keys, fs vfs.FS, dir string, refuse bool) error {
	var refusal error
	_, _, err := findBatch(fs, dir, func(id record.KeyID) bool {
		refusal = keys.AdmitKey(id, refuse)
		return refusal != nil
	})
	return cmp.Or(refusal, err)
}
