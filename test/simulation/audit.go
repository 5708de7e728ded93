package simulation

import (
	"encoding/json"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// auditRecord is what the audit log has to mention: a denial of a user, or a change that a client address has made.
type auditRecord struct {
	kind    audit.Kind
	subject string
}

// auditFile receives the audit log of one process. A crash loses queued events, so only processes that still run are checked.
type auditFile struct {
	mu      sync.Mutex
	hangs   int // faults in progress
	fails   int
	written map[auditRecord]int // events, including those that a line only counts
	owed    map[auditRecord]int
	dropped int // as the log reports
}

func newAuditFile() *auditFile {
	return &auditFile{written: map[auditRecord]int{}, owed: map[auditRecord]int{}}
}

// Write takes one line.
func (f *auditFile) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.hangs > 0 {
		f.mu.Unlock()
		time.Sleep(100 * time.Millisecond)
		f.mu.Lock()
	}
	if f.fails > 0 {
		return 0, syscall.EIO
	}
	var e struct {
		audit.Event

		Count int
	}
	if err := json.Unmarshal(line, &e); err != nil {
		return 0, err
	}
	switch {
	case e.Kind == "dropped":
		f.dropped += e.Count
	case e.Kind == audit.Denied:
		f.written[auditRecord{e.Kind, e.User}] += e.Count
	case e.Kind == audit.Admin && e.Result == audit.Success:
		f.written[auditRecord{e.Kind, e.Address}] += e.Count
	}
	return len(line), nil
}

// Close implements io.Closer.
func (*auditFile) Close() error { return nil }

func (f *auditFile) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// missing describes the events that the log has neither written nor reported as dropped.
func (f *auditFile) missing() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	lacking, count := map[auditRecord]int{}, 0
	for r, owed := range f.owed {
		if n := owed - f.written[r]; n > 0 {
			lacking[r] = n
			count += n
		}
	}
	if count <= f.dropped {
		return ""
	}
	return fmt.Sprintf("lacks %v, and reports %d dropped events", lacking, f.dropped)
}

// auditFile returns the file of the running process, or nil.
func (n *node) auditFile() *auditFile {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return nil
	}
	return n.process.audit
}

// owe notes an event that a client has observed. f is the file of the node's process from before the request: if another process
// answered, f is never checked.
func (f *auditFile) owe(r auditRecord) {
	if f != nil {
		f.update(func() { f.owed[r]++ })
	}
}

// failAuditFile makes the writes of a node's audit log hang or fail. That is no outage: no request may wait for them.
func failAuditFile(s *step) bool {
	f := s.node.auditFile()
	if f == nil {
		return false
	}
	faults := pick(s.rng, &f.hangs, &f.fails)
	f.update(func() { *faults++ })
	defer f.update(func() { *faults-- })
	s.last()
	return true
}

// checkAuditLogs allows for the minute in which a log counts the repetitions of an event.
func (w *world) checkAuditLogs() {
	if why := w.await(70*time.Second, func() string {
		for _, n := range w.members() {
			if f := n.auditFile(); f != nil {
				if why := f.missing(); why != "" {
					return "the audit log of " + n.name + " " + why
				}
			}
		}
		return ""
	}); why != "" {
		w.fail(model.Audit, "%s", why)
	}
}
