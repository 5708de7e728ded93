package journal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// CorruptError says that records which were durable may be missing from a journal.
type CorruptError struct {
	File     string
	Position int64
	Reason   string
}

// Error implements error.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("corrupt journal %s at byte %d: %s", e.File, e.Position, e.Reason)
}

// Contents is what a journal holds.
type Contents struct {
	Records []Record      // oldest first; with corruption, those of all intact batches
	Corrupt *CorruptError // the first corruption; nil = none
}

// Read reads the journal of a directory. A missing file counts as corruption. An error means that the file could not be read, which may
// be transient, or that it is of another format version.
func Read(fs vfs.FS, dir string) (Contents, error) {
	r := reader{path: filepath.Join(dir, FileName)}
	f, err := fs.OpenFile(r.path, os.O_RDONLY)
	if vfs.IsNotExist(err) {
		r.corrupt(0, "the file is missing")
		return r.found, nil
	}
	if err == nil {
		defer f.Close()
		r.file = f
		err = r.readHeader()
	}
	if err == nil && r.sectors > 0 {
		err = r.readBatches()
	}
	if err != nil {
		return Contents{}, fmt.Errorf("read journal: %w", err)
	}
	return r.found, nil
}

type reader struct {
	path    string
	file    vfs.File
	sectors uint64
	found   Contents
}

func (r *reader) corrupt(position int64, reason string) {
	if r.found.Corrupt == nil {
		r.found.Corrupt = &CorruptError{r.path, position, reason}
	}
}

func (r *reader) readHeader() error {
	size, err := r.file.Size()
	if err != nil {
		return err
	}
	r.sectors = uint64(max(size/pageSize-1, 0)) * pageSectors
	b := make([]byte, 64)
	if _, err := r.file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	switch sectors := le.Uint64(b[8:]); {
	case string(b[:7]) != fileMagic || le.Uint64(b[56:]) != xxh3.Hash(b[:56]):
		r.corrupt(0, "invalid header")
	case b[7] != formatVersion:
		return fmt.Errorf("%s has format version %d, but this release reads version %d: run the Whippet release that wrote it",
			r.path, b[7], formatVersion)
	case sectors != r.sectors || size%pageSize != 0:
		r.corrupt(size, fmt.Sprintf("the file has %d bytes, but its header announces %d sectors", size, sectors))
	}
	return nil
}

// findNewest returns the valid sector with the highest number, or the zero value. It passes over unreadable pages: readBatches
// reports those that are needed.
func (r *reader) findNewest() (newest sector, err error) {
	page := make([]byte, pageSize)
	for slot := uint64(0); slot < r.sectors; slot += pageSectors {
		if _, err := r.file.ReadAt(page, sectorOffset(slot, r.sectors)); vfs.IsUnreadable(err) {
			continue
		} else if err != nil {
			return newest, err
		}
		for i := range uint64(pageSectors) {
			s, valid := decodeSector(page[i*sectorSize:])
			if valid && s.number%r.sectors == slot+i && s.number-s.tail < r.sectors && s.number >= newest.number {
				newest = s
			}
		}
	}
	return newest, nil
}

func (r *reader) readBatches() error {
	newest, err := r.findNewest()
	if err != nil {
		return err
	}
	for at := newest.tail; at-newest.tail < r.sectors; {
		payload, gap, err := r.readBatch(at)
		if err != nil {
			return err
		}
		switch {
		case gap == nil:
			records, err := decodeRecords(payload)
			if err != nil {
				r.corrupt(sectorOffset(at, r.sectors), err.Error())
			}
			r.found.Records = append(r.found.Records, records...)
			at += batchSectors(len(payload))
			continue
		case gap.invalid:
			r.corrupt(sectorOffset(gap.number, r.sectors), "invalid sector")
		case at < newest.first:
			r.corrupt(sectorOffset(gap.number, r.sectors), "a sector is missing, although later batches exist")
		}
		if at >= newest.first {
			break // the end, or a torn batch, which was never acknowledged
		}
		at += pageSectors
	}
	return nil
}

// gap is a sector that a batch lacks.
type gap struct {
	number  uint64
	invalid bool // else it is blank or of an earlier lap
}

// readBatch returns the encoded records of the batch that starts at a sector.
func (r *reader) readBatch(first uint64) (payload []byte, _ *gap, _ error) {
	b := make([]byte, sectorSize)
	for number, bytes := first, 0; number == first || len(payload) < bytes; number++ {
		if _, err := r.file.ReadAt(b, sectorOffset(number, r.sectors)); err != nil {
			return nil, nil, err
		}
		s, valid := decodeSector(b)
		if number == first {
			bytes = s.bytes
		}
		if !valid || s.number != number || s.first != first || s.bytes != bytes {
			stale := valid && s.number < number && s.number%r.sectors == number%r.sectors
			return nil, &gap{number, !stale && slices.Max(b) != 0}, nil
		}
		payload = append(payload, b[sectorHeader:][:min(sectorPayload, bytes-len(payload))]...)
	}
	return payload, nil, nil
}
