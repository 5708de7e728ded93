package journal

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

const (
	// bytesPerFlush is how many zeros are written in about the time of one flush. A creation or a removal that has failed is tried again
	// once the writes without the journal have cost as much as filling it.
	bytesPerFlush = 64 << 10
	// zeroAhead is how many sectors are filled at a time in the first lap.
	zeroAhead = 1 << 20 / sectorSize
)

// Config is the configuration of a Journal. All fields must be set.
type Config struct {
	FS       vfs.FS
	Dir      string // the node's directory
	Bytes    int64  // size of the ring, at least 16 KiB
	Run      uint64 // unique for each process, see Journal.NewGuardID
	Parallel int    // how many files a checkpoint flushes at a time
	Logger   *slog.Logger

	// Allowed reports whether the file may be created now.
	Allowed func() bool
	// Mark durably records whether the directory may need a replay.
	Mark func(needed bool) error
	// Wake asks for a call of Maintain. It must not block.
	Wake func()
	// ExpectFlushes announces that so many files are about to be flushed.
	ExpectFlushes func(files int)
}

// Entry is a record with the means to make it obsolete.
type Entry struct {
	Record
	// Flush makes everything durable that was written under the record's guard before the call.
	Flush func() error
}

// Stats describe a journal since the start of the process.
type Stats struct {
	Active      bool   // it accepts records
	Failed      bool   // an I/O error has disabled it, and it has not been created again
	Commits     uint64 // batches written and flushed
	Records     uint64 // in those batches; each would have cost a flush
	Bytes       uint64 // written, with padding
	Checkpoints uint64
	Overflows   uint64 // appends that were declined for lack of space
}

type state uint8

const (
	absent   state = iota // it could not be created, or was removed after a failure
	creating              // Maintain is to create the file
	active
	broken   // it takes no more records; Maintain is to flush the files and remove it
	retained // that has failed, so it stays until the next attempt
	removed  // by Close
)

// Journal is the journal of a running node. Its methods may be called from any goroutine.
type Journal struct {
	cfg     Config
	sectors uint64

	// Owned by the goroutine that has set writing.
	file   vfs.File
	buf    []byte
	filled uint64 // sectors that have been written at least once

	maintaining chan struct{} // capacity 1; held by Maintain, Restore and Close. It is no mutex, because they wait for the disk
	contents    *Contents     // guarded by maintaining: as Restore has read them, until the file is removed

	mu      sync.Mutex
	written sync.Cond // a batch is done
	state   state
	demand  int64 // writes since the last attempt
	guards  uint64
	writing bool
	// Sector numbers: reusable <= tail <= head.
	reusable uint64 // the tail according to the newest durable batch
	tail     uint64 // the files of all records before it are flushed
	head     uint64 // end of the durable batches
	woken    bool
	pending  map[string]source // by guard: who has records after the tail
	orphans  map[string]bool   // the guards in pending whose owners have closed their files
	stats    Stats
}

// source is the owner of the records under one guard.
type source struct {
	flush func() error
	end   uint64 // of its newest batch
}

// New returns a journal whose file the first Maintain creates. An earlier one must have been replayed and removed.
func New(cfg Config) *Journal {
	j := &Journal{cfg: cfg, sectors: uint64(cfg.Bytes/pageSize) * pageSectors, pending: map[string]source{}}
	j.orphans = map[string]bool{}
	j.state = creating
	j.written.L = &j.mu
	j.maintaining = make(chan struct{}, 1)
	return j
}

// Relative converts a path to the form that records have. It fails for a path outside the journal's directory.
func (j *Journal) Relative(path string) (string, bool) {
	rel, err := filepath.Rel(j.cfg.Dir, path)
	return filepath.ToSlash(rel), err == nil && filepath.IsLocal(rel)
}

// NewGuardID returns a text for the name of a guard file that no other guard has had.
func (j *Journal) NewGuardID() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.guards++
	return fmt.Sprintf("%016x", j.cfg.Run+j.guards)
}

// Ready reports whether the journal accepts records. The caller has small writes to so many files.
func (j *Journal) Ready(files int) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state != absent && j.state != retained {
		return j.state == active
	}
	j.demand += int64(files)
	if j.demand*bytesPerFlush < j.cfg.Bytes {
		return false
	}
	if j.state == absent {
		j.state = creating
	} else {
		j.state = broken
	}
	j.wake()
	return false
}

// Append makes entries durable. If it reports false, the caller must flush the files itself. It keeps none of the data. Concurrent calls
// do not share a flush, so a node gathers its entries in one caller.
func (j *Journal) Append(entries []Entry) bool {
	bytes := 0
	for i := range entries {
		bytes += entries[i].encodedBytes()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.awaitTurn() {
		return false
	}
	// One page always stays free for the batch that records a checkpoint.
	if n := batchSectors(bytes); n > j.sectors/4 || j.head+n+pageSectors > j.reusable+j.sectors {
		j.stats.Overflows++
		return false
	}
	return j.commit(entries, bytes)
}

// awaitTurn waits for the batch that is being written, and reports whether the journal takes another. It requires j.mu.
func (j *Journal) awaitTurn() bool {
	for j.writing {
		j.written.Wait()
	}
	return j.state == active
}

// commit writes a batch, after awaitTurn. It requires j.mu, which it releases meanwhile.
func (j *Journal) commit(entries []Entry, bytes int) bool {
	defer j.written.Broadcast()
	first, tail := j.head, j.tail
	j.writing = true
	j.mu.Unlock()
	err := j.write(entries, bytes, first, tail)
	if err != nil {
		j.cfg.Logger.Error("journal write failed; flushing each partition separately", "error", err)
	}
	j.mu.Lock()
	j.writing = false
	if err != nil {
		j.stats.Failed = true
		if j.state == active {
			j.state = broken
			j.wake()
		}
		return false
	}
	j.head += batchSectors(bytes)
	j.reusable = tail
	for i := range entries {
		j.pending[entries[i].Guard] = source{entries[i].Flush, j.head}
	}
	j.stats.Commits++
	j.stats.Records += uint64(len(entries))
	j.stats.Bytes += (j.head - first) * sectorSize
	if j.checkpointDue() {
		j.wake()
	}
	return true
}

func (j *Journal) write(entries []Entry, bytes int, first, tail uint64) error {
	size := int(batchSectors(bytes)) * sectorSize
	if cap(j.buf) < size {
		j.buf = make([]byte, size+size/4)
	}
	buf := j.buf[:size]
	encodeBatch(buf, first, tail, entries, bytes)
	untilEnd := min(size, int(j.sectors-first%j.sectors)*sectorSize)
	if _, err := j.file.WriteAt(buf[:untilEnd], sectorOffset(first, j.sectors)); err != nil {
		return err
	}
	if untilEnd < size {
		if _, err := j.file.WriteAt(buf[untilEnd:], sectorOffset(0, j.sectors)); err != nil {
			return err
		}
	}
	err := j.fillAhead(first + uint64(size/sectorSize))
	if err != nil {
		return err
	}
	return j.file.Datasync()
}

// fillAhead writes zeros after a batch that has reached new blocks, since the first write to a preallocated block changes metadata.
func (j *Journal) fillAhead(end uint64) error {
	if end <= j.filled || end >= j.sectors {
		return nil
	}
	j.filled = min(end+zeroAhead, j.sectors)
	_, err := j.file.WriteAt(make([]byte, (j.filled-end)*sectorSize), sectorOffset(end, j.sectors))
	return err
}

// wake requires j.mu.
func (j *Journal) wake() {
	if !j.woken {
		j.woken = true
		j.cfg.Wake()
	}
}

// checkpointDue requires j.mu. One half of the ring fills while the files of the other are flushed.
func (j *Journal) checkpointDue() bool { return j.state == active && j.head-j.tail >= j.sectors/2 }

// Needs reports whether the journal may hold the only durable copy of bytes that were written under a guard.
func (j *Journal) Needs(guard string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	_, found := j.pending[guard]
	return found
}

// Release takes the outcome of the last flush of the files under a guard, after which their owner is not called any more. With an error
// the records stay until Restore or the next start. No Append with that guard may be running.
func (j *Journal) Release(guard string, flushErr error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if s, found := j.pending[guard]; found && flushErr != nil {
		j.pending[guard] = source{func() error { return flushErr }, s.end}
		j.orphans[guard] = true
	} else {
		delete(j.pending, guard)
	}
}

// Removed reports whether the journal is gone for good, so that no record can be replayed whatever becomes of its guard.
func (j *Journal) Removed() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state == removed
}

// Stats returns the current values.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.stats
	s.Active = j.state == active
	return s
}
