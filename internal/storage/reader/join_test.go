package reader

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// joinComparison reads with and without Query.Join.
type joinComparison struct {
	consumers [2]consumer
	joined    uint32
}

// check requires the same result of both reads, and returns the next offset.
func (j *joinComparison) check(t *testing.T, l *sliceLog, q Query, end uint64) uint64 {
	t.Helper()
	var bodies [2][]byte
	var summaries [2]string
	for i := range j.consumers {
		c := &j.consumers[i]
		c.Query = q
		c.Form, c.Join = AsStored, i == 1
		err := c.read(l, q.From, q.MaxCount, q.MaxBytes, end)
		summaries[i] = fmt.Sprint(err, c.First, c.Last, c.Next, c.Count, c.Bytes)
		for _, r := range c.Stored() {
			if j.joined += r.Joined; r.Joined == 0 {
				r.Batches = r.Data[record.HeaderSize:]
			}
			bodies[i] = append(bodies[i], r.Batches...)
		}
	}
	if summaries[0] != summaries[1] || !bytes.Equal(bodies[0], bodies[1]) {
		t.Fatalf("%+v up to %d: the joined result differs: %q", q, end, summaries)
	}
	return j.consumers[0].Next
}

func smallPacked(rng *rand.Rand, offset uint64, count int) []byte {
	return recordtest.Pack(recordtest.RandomBatch(rng, offset, 1000+offset, count, 20))
}

func TestJoiningChangesNoResult(t *testing.T) {
	queries := 300
	if testing.Short() {
		queries = 60
	}
	for _, cached := range []bool{false, true} {
		l, rng, keys, end := &sliceLog{segmentBytes: 2 << 20, cached: cached}, rand.New(rand.NewPCG(3, 4)), recordtest.Keys(t, 'a'), uint64(0)
		for i := range uint64(4000) {
			data := smallPacked(rng, end, 1+rng.IntN(3))
			switch rng.IntN(10 + int(i)) { // the runs grow beyond a read buffer
			case 0:
				data = recordtest.RandomBatch(rng, end, 1000+end, 2, 20)
			case 1:
				data = smallPacked(rng, end, 100)
			case 2:
				keys.Encrypt(data)
			case 3:
				l.append(1+i/50, nil)
			}
			l.append(1+i/50, data)
			end += uint64(record.MessageCount(data))
		}
		var j joinComparison
		for i, from := 0, uint64(0); i < queries; i++ {
			if from >= end || i%3 == 0 {
				from = rng.Uint64N(end)
			}
			q := Query{From: from, MaxCount: 1 << rng.IntN(30), MaxBytes: 1 << rng.IntN(22), HeaderAllowance: rng.IntN(1 << rng.IntN(22))}
			from = j.check(t, l, q, from+rng.Uint64N(end))
		}
		if j.joined < uint32(end) {
			t.Errorf("only %d messages were joined", j.joined)
		}
	}
}

func TestJoiningFindsAllCorruption(t *testing.T) {
	build := func(seed uint64) (l *sliceLog, third []byte) {
		l, rng := new(sliceLog), rand.New(rand.NewPCG(seed, 0))
		var ends []int64
		for i := range uint64(5) {
			l.append(1, smallPacked(rng, i, 1))
			ends = append(ends, l.segments[0].End.Pos)
		}
		return l, l.source(0).data[ends[1]:ends[2]]
	}
	l, third := build(1)
	endsAt := func(what string, want uint64) {
		var j joinComparison
		if next := j.check(t, l, Query{MaxCount: math.MaxUint32, MaxBytes: 1 << 20}, 5); next != want || j.joined < 2 {
			t.Fatalf("%s: the read ends at %d, and has joined %d messages", what, next, j.joined)
		}
	}
	endsAt("no corruption", 5)
	for i := range third {
		third[i] ^= 1
		endsAt(fmt.Sprint("byte ", i), 2)
		third[i] ^= 1
	}
	_, foreign := build(2)
	copy(third[:len(foreign)], foreign)
	endsAt("a valid record of another log", 2)
}
