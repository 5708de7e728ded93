package kafka_test

import (
	"bytes"
	"strings"
	"testing"
)

// Large batches are written from the memory that the log shares with the producer's request, and small ones are copied.
func TestFetchMixesBorrowedAndCopiedBatches(t *testing.T) {
	n := start(t, withMetrics)
	c := n.dial()
	c.mustCreate("mixed", 3)
	const afterEpoch = 16 // the server sets the base offset and the leader epoch
	var sent [3][][]byte
	for round, sizes := range [][3]int{{100_000, 10, 20_000}, {10, 10, 10}, {30_000, 10, 300_000}} {
		var batches [][]byte
		for i, size := range sizes {
			batches = append(batches, batch(nil, strings.Repeat(string(rune('a'+3*round+i)), size)))
			sent[i] = append(sent[i], batches[i])
		}
		req := produceRequest("mixed", batches...)
		c.send(req)
		c.receive(req)
	}
	for range 2 { // the second fetch would show memory that the first has released too often
		for i, p := range c.fetch(fetchRequest("mixed", 1<<20, 0, 0, 0)) {
			rest := p.RecordBatches
			for j, want := range sent[i] {
				if len(rest) < len(want) || !bytes.Equal(rest[afterEpoch:len(want)], want[afterEpoch:]) {
					t.Fatalf("partition %d: batch %d differs from the one that was sent (error code %d)", i, j, p.ErrorCode)
				}
				rest = rest[len(want):]
			}
			if len(rest) > 0 {
				t.Errorf("partition %d has %d more bytes", i, len(rest))
			}
		}
	}
	n.eventually("the responses' memory to be released", func() bool { return n.metric(`whippet_memory_used_bytes{account="polls"}`) == 0 })
}

func TestFetchLimitCountsTheBytesThatAreSent(t *testing.T) {
	n := start(t)
	c, b := n.dial(), batch(nil, "a")
	c.mustCreate("t", 1)
	for range 100 {
		c.produce("t", b)
	}
	check := func(from string) {
		for _, limit := range []int{2 * len(b), 80*len(b) - 1, 80 * len(b)} {
			if got := len(n.dial().fetch(fetchRequest("t", int32(limit), 0))[0].RecordBatches); got != limit/len(b)*len(b) {
				t.Errorf("from %s: %d of %d bytes, in batches of %d", from, got, limit, len(b))
			}
		}
	}
	check("memory")
	n.Restart()
	check("the disk")
}
