package mirror

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

// These bound the memory and the decompression of one read. The rest of its response is read again.
const (
	maxDigests     = 32 << 10
	maxDigestBytes = 64 << 20
)

// recordDigest stands for a record in a comparison.
type recordDigest struct {
	offset              uint64
	timestamp           int64
	key, value, headers uint64 // hashes
}

// digestResponse digests the visible records of a read_committed response from an offset up to next, which is above that offset.
func digestResponse(p *kmsg.FetchResponseTopicPartition, from uint64) (digests []recordDigest, next uint64, err error) {
	var size int
	add := func(r recordbatch.Record) error {
		switch offset := uint64(r.Offset); {
		case len(digests) >= maxDigests || size >= maxDigestBytes:
			next = offset
			return convert.ErrSkipRest
		case offset >= from:
			digests = append(digests, recordDigest{offset, r.Timestamp, hashNullable(r.Key), hashNullable(r.Value), xxh3.Hash(r.Headers)})
			size += len(r.Key) + len(r.Value) + len(r.Headers)
		}
		return nil
	}
	err = convert.EachBatch(p, from, func(b recordbatch.Batch, visible bool) error {
		if next = uint64(b.NextOffset()); visible {
			return convert.EachRecord(b, add)
		}
		return nil
	})
	if err == nil && next <= from {
		err = fmt.Errorf("a fetch from offset %d returned no batch", from)
	}
	return digests, next, err
}

// hashNullable distinguishes null from empty.
func hashNullable(b []byte) uint64 {
	if b == nil {
		return 0
	}
	return xxh3.Hash(b)
}

// difference describes how a record differs from the source's. It quotes no content, which the caller may not be allowed to read.
func (d recordDigest) difference(original recordDigest) string {
	switch {
	case d.key != original.key:
		return "the keys differ"
	case d.value != original.value:
		return "the values differ"
	case d.headers != original.headers:
		return "the headers differ"
	case d.timestamp != original.timestamp:
		return "the timestamps differ"
	}
	return ""
}

// digestReader reads one side of a comparison, with the results of digestResponse.
type digestReader func(ctx context.Context, from uint64) (digests []recordDigest, next uint64, err error)

// digestQueue holds the records of one side below next that have not been compared.
type digestQueue struct {
	read    digestReader
	digests []recordDigest
	next    uint64
}

// first returns the lowest offset at which the side may have a record.
func (q *digestQueue) first() uint64 {
	if len(q.digests) > 0 {
		return q.digests[0].offset
	}
	return q.next
}

// take removes the record at an offset, if there is one.
func (q *digestQueue) take(offset uint64) (d recordDigest, found bool) {
	if found = q.first() == offset; found {
		d, q.digests = q.digests[0], q.digests[1:]
	}
	return d, found
}

// comparison merges the records of both sides by offset.
type comparison struct {
	wire.MirrorVerification

	local, source digestQueue
	compacts      bool // either side may lack records
}

func (c *comparison) begin(from, end uint64) {
	c.From, c.Next, c.End = min(from, end), min(from, end), end
}

func (c *comparison) done() bool { return c.Next == c.End || c.Difference != "" }

// advance reads each side that has run out, and compares as far as both are known.
func (c *comparison) advance(ctx context.Context) (err error) {
	for _, q := range []*digestQueue{&c.local, &c.source} {
		if q.next <= c.Next {
			if q.digests, q.next, err = q.read(ctx, c.Next); err != nil {
				return err
			}
		}
	}
	for known := min(c.End, c.local.next, c.source.next); c.Difference == ""; {
		if c.Next = min(known, c.local.first(), c.source.first()); c.Next == known {
			break
		}
		c.compareNext()
	}
	return nil
}

func (c *comparison) compareNext() {
	copied, inMirror := c.local.take(c.Next)
	original, atSource := c.source.take(c.Next)
	switch {
	case inMirror && atSource:
		if c.Difference = copied.difference(original); c.Difference == "" {
			c.Records++
		}
	case c.compacts:
		c.Compacted++
	case inMirror:
		c.Difference = "only the mirror has a record"
	default:
		c.Difference = "only the source has a record"
	}
}
