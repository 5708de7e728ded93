package segment

import (
	"os"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const (
	// indexBatch is how many new entries are written to the file at once.
	indexBatch = 8
	// maxIndexFile bounds what is read: a segment of less than 4 GiB with an entry per 64 KiB or 1,000 records of 64 bytes.
	maxIndexFile = 4 << 20
)

// readIndex reads an index file as far as it is valid.
func readIndex(fs vfs.FS, name string, key uint64, start record.State, size int64) (record.IndexFile, error) {
	b, err := vfs.ReadFile(fs, name, maxIndexFile)
	if vfs.IsNotExist(err) || vfs.IsUnreadable(err) {
		return record.IndexFile{}, nil
	}
	if err != nil {
		return record.IndexFile{}, err
	}
	return record.ParseIndex(b, key, start, size), nil
}

// readTrailer reads only the end of the index of a sealed segment.
func readTrailer(fs vfs.FS, name string, key uint64, start record.State) (end record.State, durable, ok bool, err error) {
	f, err := fs.OpenFile(name, os.O_RDONLY)
	if vfs.IsNotExist(err) {
		return end, false, false, nil
	}
	if err != nil {
		return end, false, false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size < record.TrailerSize || size%record.IndexEntrySize != 0 {
		return end, false, false, err
	}
	var b [record.TrailerSize]byte
	if _, err := record.ReadZeroFilled(f, b[:], size-record.TrailerSize); err != nil {
		return end, false, false, err
	}
	end, durable, ok = record.ParseTrailer(b[:], key, start)
	return end, durable, ok, nil
}

// writeIndex replaces an index file. It is a hint that is checked when it is
// used, so it needs no flush.
func writeIndex(fs vfs.FS, name string, key uint64, start record.State, entries record.Index, end *record.State) error {
	b := make([]byte, 0, len(entries)*record.IndexEntrySize+record.TrailerSize)
	for _, e := range entries {
		b = record.AppendIndexEntry(b, key, e, false)
	}
	if end != nil {
		b = record.AppendTrailer(b, key, start, *end, false)
	}
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}
