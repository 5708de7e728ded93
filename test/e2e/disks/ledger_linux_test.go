package disks

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/partition"
)

// unflushedFor is how long the records of a topic with write.caching may stay in the page cache, with slack for a busy machine.
const unflushedFor = 35 * time.Second

// unknownOffset is that of a record whose producer is not told one.
const unknownOffset = -1

type position struct {
	partition int32
	offset    int64
}

// acknowledgement is what a producer was told of a record.
type acknowledgement struct {
	position

	written time.Time
	at      time.Time // later for a transaction, whose commit can succeed after a power failure has taken its records
}

// risk is a period whose acknowledged records a fault may have taken.
type risk struct {
	from, to time.Time
	flushed  bool // also those of default topics, and the commits of groups
}

// ledger has what the clients of one topic were told. A record is known by its name, with which its value begins.
type ledger struct {
	t     *testing.T
	topic topic

	mu           sync.Mutex
	acknowledged map[string]acknowledgement // until the record is found to be lost or deleted
	total        int                        // of acknowledgements
	aborted      map[string]bool
	names        map[position]string
	reused       bool                       // only the first reuse of an offset is reported
	refusals     int                        // how often a partition has refused the next sequence number of the producer
	received     map[string]map[string]bool // by consumer
	lost         []string                   // within the guarantees
}

func newLedger(t *testing.T, of topic) *ledger {
	return &ledger{
		t: t, topic: of, acknowledged: map[string]acknowledgement{}, aborted: map[string]bool{}, names: map[position]string{},
		received: map[string]map[string]bool{},
	}
}

// locate requires l.mu.
func (l *ledger) locate(name string, at position) {
	other, used := l.names[at]
	if used && other != name && !l.reused {
		l.reused = true
		l.t.Errorf("%s/%d: offset %d has named both %s and %s", l.topic.name, at.partition, at.offset, other, name)
	}
	if at.offset != unknownOffset {
		l.names[at] = name
	}
}

func (l *ledger) acknowledge(name string, at position) { l.commit(name, at, time.Now()) }

// commit acknowledges a record that the cluster has taken earlier.
func (l *ledger) commit(name string, at position, written time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locate(name, at)
	l.acknowledged[name] = acknowledgement{position: at, written: written, at: time.Now()}
	l.total++
}

func (l *ledger) noteRefusedSequence(string, int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusals++
}

func (l *ledger) abort(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.aborted[name] = true
}

func (l *ledger) receive(consumer, name string, at position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locate(name, at)
	if l.received[consumer] == nil {
		l.received[consumer] = map[string]bool{}
	}
	l.received[consumer][name] = true
}

func (l *ledger) acknowledgements() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// storedRecord is a record that a read of the whole topic has found.
type storedRecord struct {
	position

	name string
}

// compare checks a read of the whole topic, which began at a time, against the acknowledgements before it.
func (l *ledger) compare(stored []storedRecord, began time.Time, risks []risk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refusals > 0 && !slices.ContainsFunc(risks, func(r risk) bool { return r.flushed || l.topic.cached }) {
		l.t.Errorf("%s: the producer was told %d times that its records are lost", l.topic.name, l.refusals)
	}
	found := map[string]position{}
	first := map[int32]int64{}
	for _, r := range slices.Backward(stored) {
		l.locate(r.name, r.position)
		other, twice := found[r.name]
		if twice && !l.topic.duplicates {
			l.t.Errorf("%s: %s is stored at %v and at %v", l.topic.name, r.name, r.position, other)
		}
		if l.aborted[r.name] {
			l.t.Errorf("%s: %s was aborted, but is visible at %v", l.topic.name, r.name, r.position)
		}
		found[r.name] = r.position
		first[r.partition] = r.offset
	}
	for name, a := range maps.Clone(l.acknowledged) {
		at, kept := found[name]
		switch {
		case a.at.After(began):
			continue
		case kept && a.offset != unknownOffset && at != a.position:
			l.t.Errorf("%s: %s was acknowledged at %v, but is at %v", l.topic.name, name, a.position, at)
		case kept:
			continue
		case l.topic.trimmed && a.offset < first[a.partition]:
		case slices.ContainsFunc(risks, func(r risk) bool { return r.covers(a.written, l.topic.cached) }):
			l.lost = append(l.lost, name)
		default:
			l.t.Errorf("%s: %s is lost; it was acknowledged at %v, %v ago", l.topic.name, name, a.position, time.Since(a.at))
		}
		delete(l.acknowledged, name)
	}
}

// checkGaps allows a partition to skip offsets only in one wide gap for each power failure.
func (l *ledger) checkGaps(stored []storedRecord, cuts int) {
	if l.topic.compacted || l.topic.transactional { // removed records, aborted ones and markers have offsets too
		return
	}
	last := map[int32]int64{}
	gaps := map[int32]int{}
	for _, r := range stored {
		previous, follows := last[r.partition]
		last[r.partition] = r.offset
		if !follows || r.offset == previous+1 {
			continue
		}
		gaps[r.partition]++
		if r.offset-previous <= partition.MinGap || gaps[r.partition] > cuts {
			l.t.Errorf("%s/%d: offset %d follows %d, as gap %d after %d power failures",
				l.topic.name, r.partition, r.offset, previous, gaps[r.partition], cuts)
		}
	}
}

// losses returns how many records were lost within the guarantees, and how many of those every consumer had received.
func (l *ledger) losses() (lost, read int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range l.lost {
		byAll := len(l.received) > 0
		for _, names := range l.received {
			byAll = byAll && names[name]
		}
		if byAll {
			read++
		}
	}
	return len(l.lost), read
}

func (r risk) covers(acknowledged time.Time, cached bool) bool {
	from := r.from
	if cached {
		from = from.Add(-unflushedFor)
	}
	return (r.flushed || cached) && !acknowledged.Before(from) && !acknowledged.After(r.to)
}

// missedBy returns an error if a consumer has not received all stored records.
func (l *ledger) missedBy(consumer string, stored []storedRecord) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	missed := slices.DeleteFunc(slices.Clone(stored), func(r storedRecord) bool { return l.received[consumer][r.name] })
	if len(missed) == 0 {
		return nil
	}
	return fmt.Errorf("%s has missed %d of the %d records of %s, such as %v", consumer, len(missed), len(stored), l.topic.name, missed[0])
}
