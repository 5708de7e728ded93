package kafka

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
)

// record is what a workload sends. Its key and its one header, "h", repeat the number; the value is long enough to be compressed.
type record struct {
	codec  string
	number int
}

func (r record) key() string    { return fmt.Sprint("k", r.number) }
func (r record) header() string { return fmt.Sprint("h", r.number) }
func (r record) value() string {
	return fmt.Sprintf("%s-%d-%s", r.codec, r.number, strings.Repeat("x", 200))
}

// content is a record as the clients report it.
type content struct{ key, value, header string }

func (r record) content() content { return content{r.key(), r.value(), r.header()} }

type position struct {
	partition int32
	offset    int64
}

// observation is a record at a position.
type observation struct {
	position
	content
}

// history is what one client was asked to send, and what it was told. It is safe for concurrent use.
type history struct {
	mu     sync.Mutex
	sent   map[string]record // by key
	acked  map[string]position
	read   []observation
	newest map[int32]int // by partition, the highest number that was read
}

func newHistory() *history {
	return &history{sent: map[string]record{}, acked: map[string]position{}, newest: map[int32]int{}}
}

// next registers and returns the next record to send.
func (h *history) next(codecs []string) record {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := record{codecs[len(h.sent)%len(codecs)], len(h.sent)}
	h.sent[r.key()] = r
	return r
}

func (h *history) acknowledge(key string, at position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acked[key] = at
}

func (h *history) observe(o observation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.read = append(h.read, o)
	h.newest[o.partition] = max(h.newest[o.partition], h.sent[o.key].number)
}

// progress returns the number of records sent, and a number that the consumer has reached in every partition.
func (h *history) progress() (sent, reached int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	reached = len(h.sent)
	for partition := range int32(partitions) {
		reached = min(reached, h.newest[partition])
	}
	return len(h.sent), reached
}

// ackedSince returns the number of partitions in which a codec's producer has had a record acknowledged, from a record number on.
func (h *history) ackedSince(codec string, number int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	reached := map[int32]bool{}
	for ; number < len(h.sent); number++ {
		key := record{number: number}.key()
		if at, acked := h.acked[key]; acked && h.sent[key].codec == codec {
			reached[at.partition] = true
		}
	}
	return len(reached)
}

// verify compares the history with the final log, which is ordered by partition and offset. Each record must be in the log once, in its
// producer's order and where it was acknowledged, and the consumer must have seen exactly the log. It may have seen a record twice.
func (h *history) verify(log []observation) error {
	type producer struct {
		codec     string
		partition int32
	}
	stored, last := map[position]content{}, map[producer]int{}
	for _, o := range log {
		r, sent := h.sent[o.key]
		by := producer{r.codec, o.partition}
		switch at, acked := h.acked[o.key]; {
		case !sent || o.content != r.content():
			return fmt.Errorf("%v was never sent", o)
		case !acked || at != o.position:
			return fmt.Errorf("%s is stored at %v, but was acknowledged (%t) at %v", o.key, o.position, acked, at)
		case r.number < last[by]:
			return fmt.Errorf("%s at %v is out of order", o.key, o.position)
		}
		stored[o.position], last[by] = o.content, r.number
	}
	if len(stored) != len(h.sent) {
		return fmt.Errorf("%d of %d records are lost", len(h.sent)-len(stored), len(h.sent))
	}
	seen := map[position]bool{}
	for _, o := range h.read {
		if seen[o.position] = true; stored[o.position] != o.content {
			return fmt.Errorf("the consumer read %v, but the log has %v", o, stored[o.position])
		}
	}
	if len(seen) != len(stored) {
		return errors.New("the consumer skipped records")
	}
	return nil
}

func TestChecker(t *testing.T) {
	for want, corrupt := range map[string]func(h *history, log []observation) []observation{
		"<nil>": func(_ *history, log []observation) []observation { return log },
		"lost":  func(_ *history, log []observation) []observation { return log[:1] },
		"is stored at": func(_ *history, log []observation) []observation {
			return append(log, observation{position{0, 2}, log[1].content})
		},
		"never sent":   func(_ *history, log []observation) []observation { log[0].value = "other"; return log },
		"out of order": func(_ *history, log []observation) []observation { return []observation{log[1], log[0]} },
		"the log has":  func(h *history, log []observation) []observation { h.read[0].content = log[1].content; return log },
		"skipped":      func(h *history, log []observation) []observation { h.read = h.read[1:]; return log },
	} {
		h := newHistory()
		var log []observation
		for offset := range int64(2) {
			o := observation{position{0, offset}, h.next([]string{"none"}).content()}
			h.acknowledge(o.key, o.position)
			h.observe(o)
			log = append(log, o)
		}
		if err := h.verify(corrupt(h, log)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
