package segment

import (
	"container/list"
	"os"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Defaults for logs that get no shared Handles or Cache.
const (
	defaultMaxFiles   = 1024
	defaultIndexBytes = 64 << 20
	defaultCacheBytes = 64 << 20
)

// Handles holds open segment files and the sparse indexes of sealed segments,
// both up to a limit, and closes or drops the least recently used ones. It is
// shared by the logs of a node.
type Handles struct {
	// Parallel is how many files are flushed at a time to make room. Set it before use; 0 = 1.
	Parallel int

	maxFiles   int
	indexLimit int64
	volume     volume

	mu         sync.Mutex
	files      map[*seg]*handle
	idle       handle    // head of the ring of handles without a user, most recently used first; a list.List would allocate for each read
	pinned     list.List // of *handle with unflushed bytes, most recently used first
	indexes    map[*seg]*list.Element
	indexLRU   list.List // of *sealedIndex
	indexBytes int64
}

// handle is an open file with its users counted. A handle without users stays
// open until it is the least recently used one above the limit. Guarded by
// Handles.mu.
type handle struct {
	f          vfs.File
	s          *seg
	refs       int
	dead       bool          // close with the last user
	prev, next *handle       // in Handles.idle, nil = it has a user
	pinCount   int           // calls of pin without their unpin: a write may pin the file again before the last flush has let go
	pin        *Log          // whose unflushed bytes are in the file, nil = none
	pins       *list.Element // in Handles.pinned, nil = there is no such log

	flushing chan struct{} // capacity 1; held during a flush, without Handles.mu
}

func (hd *handle) linkAfter(at *handle) {
	hd.prev, hd.next = at, at.next
	at.next.prev, at.next = hd, hd
}

func (hd *handle) unlink() {
	hd.prev.next, hd.next.prev = hd.next, hd.prev
	hd.prev, hd.next = nil, nil
}

type sealedIndex struct {
	s       *seg
	entries record.Index
}

// NewHandles returns an empty set. A file that has unflushed bytes stays open,
// so that no write error is lost; when all that may be open have some, a log
// that opens one more has others flushed first, or left to the volume.
func NewHandles(maxFiles int, indexBytes int64) *Handles {
	h := &Handles{
		maxFiles: maxFiles, indexLimit: indexBytes,
		files: map[*seg]*handle{}, indexes: map[*seg]*list.Element{},
	}
	h.idle.prev, h.idle.next = &h.idle, &h.idle
	return h
}

// IndexBytes is the memory that the indexes take.
func (h *Handles) IndexBytes() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.indexBytes
}

// acquire returns the open file of a segment for one more user. With create
// the file is made anew.
func (h *Handles) acquire(fs vfs.FS, s *seg, create bool) (*handle, error) {
	if create {
		h.drop(s)
	} else if hd := h.lookup(s); hd != nil {
		return hd, nil
	}
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE | os.O_TRUNC
	}
	f, err := fs.OpenFile(s.path+logSuffix, flag)
	if err != nil {
		return nil, err
	}
	return h.add(s, f), nil
}

// add is acquire for a caller that has opened the file, and gives it away.
func (h *Handles) add(s *seg, f vfs.File) *handle {
	h.mu.Lock()
	if hd := h.files[s]; hd != nil {
		// Another reader was faster.
		h.use(hd)
		h.mu.Unlock()
		_ = f.Close()
		return hd
	}
	hd := &handle{f: f, s: s, refs: 1, flushing: make(chan struct{}, 1)}
	if hd.dead = s.retired; !hd.dead {
		h.files[s] = hd
	}
	idle := h.excess()
	h.mu.Unlock()
	closeAll(idle)
	return hd
}

func (h *Handles) lookup(s *seg) *handle {
	h.mu.Lock()
	defer h.mu.Unlock()
	hd := h.files[s]
	if hd != nil {
		h.use(hd)
	}
	return hd
}

// use adds a user to a handle; h.mu is held.
func (h *Handles) use(hd *handle) {
	hd.refs++
	if hd.next != nil {
		hd.unlink()
	}
	if hd.pins != nil {
		h.pinned.MoveToFront(hd.pins)
	}
}

// retain adds a user to a handle that the caller holds already.
func (h *Handles) retain(hd *handle) {
	h.mu.Lock()
	hd.refs++
	h.mu.Unlock()
}

// release ends one use.
func (h *Handles) release(hd *handle) {
	h.mu.Lock()
	hd.refs--
	var idle []vfs.File
	switch {
	case hd.refs > 0:
	case hd.dead:
		idle = append(idle, hd.f)
	default:
		hd.linkAfter(&h.idle)
		idle = h.excess()
	}
	h.mu.Unlock()
	closeAll(idle)
}

// pin keeps a file open until unpin, for a log whose unflushed bytes are in it.
func (h *Handles) pin(hd *handle, l *Log) {
	h.mu.Lock()
	defer h.mu.Unlock()
	hd.refs++
	if hd.pinCount++; hd.pinCount == 1 {
		hd.pin, hd.pins = l, h.pinned.PushFront(hd)
	}
}

func (h *Handles) unpin(hd *handle) {
	h.mu.Lock()
	if hd.pinCount--; hd.pinCount == 0 {
		h.pinned.Remove(hd.pins)
		hd.pin, hd.pins = nil, nil
	}
	h.mu.Unlock()
	h.release(hd)
}

// crowdFlush is how many logs are flushed together to make room for open files: they wait for the same device.
const crowdFlush = 64

// crowd gives the logs, other than l, whose unflushed bytes have been in an open file for the longest time without a use of the
// file, when there are as many such files as may be open; else none. A call later gives others.
func (h *Handles) crowd(l *Log) (logs []logSync) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pinned.Len() < h.maxFiles {
		return nil
	}
	for range min(h.pinned.Len(), max(h.maxFiles/8, 1), crowdFlush) {
		e := h.pinned.Back()
		h.pinned.MoveToFront(e) // one that cannot be flushed is not found again and again
		if other := e.Value.(*handle).pin; other != l && !slices.ContainsFunc(logs, func(g logSync) bool { return g.l == other }) {
			logs = append(logs, logSync{l: other})
		}
	}
	return logs
}

// retire is drop for a segment that has left its log for good. A read may be opening the file at this moment. Its handle is not kept,
// since that would hold the disk space of a deleted file.
func (h *Handles) retire(s *seg) {
	h.mu.Lock()
	s.retired = true
	h.mu.Unlock()
	h.drop(s)
}

// drop forgets a segment: its file is closed once nobody uses it.
func (h *Handles) drop(s *seg) {
	h.mu.Lock()
	h.dropIndexLocked(s)
	hd := h.files[s]
	var idle []vfs.File
	if hd != nil {
		delete(h.files, s)
		hd.dead = true
		if hd.next != nil {
			hd.unlink()
			idle = append(idle, hd.f)
		}
	}
	h.mu.Unlock()
	closeAll(idle)
}

// excess takes out unused files above the limit; h.mu is held. The caller
// closes them without the lock.
func (h *Handles) excess() []vfs.File {
	var idle []vfs.File
	for len(h.files) > h.maxFiles && h.idle.prev != &h.idle {
		hd := h.idle.prev
		hd.unlink()
		delete(h.files, hd.s)
		idle = append(idle, hd.f)
	}
	return idle
}

// closeAll closes files that were only read or are flushed, or left to the volume, so that an
// error of close says nothing about data.
func closeAll(files []vfs.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// Open returns the number of open files.
func (h *Handles) Open() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.files)
}

// Close closes all files that are not in use and forgets the indexes.
func (h *Handles) Close() error {
	h.mu.Lock()
	limit := h.maxFiles
	h.maxFiles = 0
	idle := h.excess()
	h.maxFiles = limit
	h.indexLRU.Init()
	clear(h.indexes)
	h.indexBytes = 0
	h.mu.Unlock()
	var err error
	if h.volume.fs != nil {
		err = h.volume.fs.Close()
	}
	for _, f := range idle {
		if cerr := f.Close(); err == nil {
			err = cerr
		}
	}
	return err
}

// index returns the index of a sealed segment when it is in memory.
func (h *Handles) index(s *seg) (record.Index, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.indexes[s]
	if e == nil {
		return nil, false
	}
	h.indexLRU.MoveToFront(e)
	return e.Value.(*sealedIndex).entries, true
}

// putIndex keeps the index of a sealed segment; it must not be changed any
// more.
func (h *Handles) putIndex(s *seg, entries record.Index) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.retired { // while its index was being read
		return
	}
	h.dropIndexLocked(s)
	h.indexes[s] = h.indexLRU.PushFront(&sealedIndex{s, entries})
	h.indexBytes += indexCost(entries)
	for h.indexBytes > h.indexLimit && h.indexLRU.Len() > 1 {
		h.dropIndexLocked(h.indexLRU.Back().Value.(*sealedIndex).s)
	}
}

func (h *Handles) dropIndex(s *seg) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropIndexLocked(s)
}

func (h *Handles) dropIndexLocked(s *seg) {
	e := h.indexes[s]
	if e == nil {
		return
	}
	h.indexBytes -= indexCost(e.Value.(*sealedIndex).entries)
	h.indexLRU.Remove(e)
	delete(h.indexes, s)
}

func indexCost(entries record.Index) int64 { return int64(cap(entries))*24 + 128 }
