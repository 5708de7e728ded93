package transport

import (
	"bytes"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
)

// appendOf returns an append with one entry of a size, or none for 0.
func appendOf(group replica.GroupID, index uint64, size int) replica.Message {
	m := appendMessage(1, 2, index, make([]byte, size))
	if size == 0 {
		m.Entries = nil
	}
	return replica.Message{Group: group, Raft: m}
}

// nextWrite returns the group of each append in it.
func nextWrite(a *appendQueue) (groups []uint64) {
	out := &queue{open: -1}
	a.take(out)
	for b := bytes.Join(out.buffers, nil); len(b) > 0; {
		h := decodeHeader(b)
		groups, b = append(groups, h.group), b[frameHeader+h.length:]
	}
	return groups
}

func TestShortQueuesGoFirstAndLongOnesInTurns(t *testing.T) {
	var a appendQueue
	for i := range uint64(4) {
		a.put(appendOf(replica.GroupID(1+i/2), i, 1<<20), 1<<30)
	}
	a.put(appendOf(3, 1, 100<<10), 1<<30)
	a.put(appendOf(4, 1, 100), 1<<30)
	for _, want := range [][]uint64{{4, 3, 1}, {2}, {1}, {2}, nil} {
		if got := nextWrite(&a); !slices.Equal(got, want) {
			t.Fatalf("a write has the groups %v, want %v", got, want)
		}
	}
	if a.bytes != 0 || len(a.groups) != 0 {
		t.Errorf("%d bytes and %d groups are left", a.bytes, len(a.groups))
	}
}

func TestTurnCoversWhatALogAdmitsAtFirst(t *testing.T) {
	var a appendQueue
	for i := range uint64(12) {
		a.put(appendOf(replica.GroupID(1+i/6), i, turnBytes), 1<<30)
	}
	var got []uint64
	for range 9 {
		got = append(got, nextWrite(&a)...)
	}
	if want := []uint64{1, 1, 1, 1, 2, 2, 2, 2, 1}; !slices.Equal(got, want) {
		t.Errorf("the writes have the groups %v, want %v", got, want)
	}
}

func TestOverflowConcernsOneGroup(t *testing.T) {
	const limit = 2 << 20
	var a appendQueue
	if !a.put(appendOf(1, 1, 1<<20), limit) || !a.put(appendOf(2, 1, 1<<20), limit) || !a.put(appendOf(3, 1, 100), limit) {
		t.Fatal("an append within the limit, or a small one, was dropped")
	}
	if a.put(appendOf(1, 2, 1<<20), limit) || len(a.groups[1].messages) != 1 || !a.hasEntries(2) || !a.hasEntries(3) {
		t.Error("the overflow has not dropped exactly the first group's second append")
	}
	for group := range replica.GroupID(1000) {
		a.put(appendOf(10+group, 1, lightBytes/2), limit)
	}
	if a.bytes > 2*limit+lightBytes {
		t.Errorf("small appends have queued %d bytes", a.bytes)
	}
}

func TestBurstThatOverflowsStillAdvances(t *testing.T) {
	var a appendQueue
	for index := uint64(1); a.put(appendOf(1, index, 1<<20), 3<<20); {
		index++
	}
	if left := a.groups[1].messages; len(left) != 1 || left[0].GetIndex() != 1 {
		t.Errorf("%d appends are left, want only the first", len(left))
	}
}

func TestAppendSupersedesLaterOnes(t *testing.T) {
	var a appendQueue
	for _, m := range []replica.Message{appendOf(1, 1, 10), appendOf(1, 2, 10), appendOf(1, 3, 10), appendOf(1, 2, 0), appendOf(1, 2, 0)} {
		a.put(m, 1<<20)
	}
	if left := a.groups[1].messages; len(left) != 2 || len(left[0].Entries) != 1 || len(left[1].Entries) != 0 {
		t.Errorf("the queue has %v", left)
	}
}
