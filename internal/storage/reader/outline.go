package reader

import (
	"hash/maphash"
	"io"
	"sort"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// A batch can be verified and decrypted only as a whole, but consumers poll a large one in many slices. So the first of them reads it whole
// and leaves an outline: where its messages are, block by block, and a hash of each block. Every slice then reads only its own blocks and
// checks them against the outline. A reply also holds little more memory than its slice.

const (
	// outlineBytes is the size from which a batch is sliced by an outline.
	outlineBytes = 256 << 10
	// outlineCachedBytes is the same for a batch that is in memory and not encrypted, where a slice needs no read, check or copy.
	outlineCachedBytes = 4 << 20
	// blockBytes bounds a block, unless it is a single message.
	blockBytes = 32 << 10
	// outlinesLimit bounds the memory of the outlines of one Cache. It is enough for about 4 GiB of batches.
	outlinesLimit = 2 << 20
)

// outline describes a verified batch. It is immutable.
type outline struct {
	header [record.HeaderSize]byte // as stored
	seed   maphash.Seed            // secret, so that the hashes also authenticate what was encrypted
	blocks []block                 // and one more for the end
}

// block is a run of whole messages.
type block struct {
	first, at uint32 // the number of its first message, and its position in the body
	sum       uint64 // of the decrypted bytes
}

// newOutline describes a batch whose frames were verified.
func newOutline(header [record.HeaderSize]byte, body []byte) (*outline, error) {
	o := &outline{header: header, seed: maphash.MakeSeed()}
	var open block
	for at, i := 0, uint32(0); at < len(body); i++ {
		n := record.FrameLength(body[at:])
		if n < 0 {
			return nil, errFrames
		}
		if i > open.first && at+n-int(open.at) > blockBytes {
			o.blocks, open = append(o.blocks, open), block{first: i, at: uint32(at)}
		}
		at += n
	}
	o.blocks = append(o.blocks, open, block{first: record.MessageCount(header[:]), at: uint32(len(body))})
	for i := range len(o.blocks) - 1 {
		o.blocks[i].sum = maphash.Bytes(o.seed, body[o.blocks[i].at:o.blocks[i+1].at])
	}
	return o, nil
}

func (o *outline) size() int64 { return record.HeaderSize + 128 + 16*int64(cap(o.blocks)) }

// span returns the blocks that can contribute to a slice of want messages after the first skip, followed by the next block. It includes
// every block that may have a message within maxBytes, so the slice is the same as one from the whole batch.
func (o *outline) span(skip, want uint64, maxBytes int) []block {
	from := sort.Search(len(o.blocks), func(i int) bool { return uint64(o.blocks[i].first) > skip }) - 1
	begin := o.blocks[from].at // the slice begins here or, if that is inside the block, no later than its end
	if uint64(o.blocks[from].first) < skip {
		begin = o.blocks[from+1].at
	}
	to := from + 1
	for ; uint64(o.blocks[to].first) < skip+want; to++ {
		needed := o.blocks[to].at - begin
		if o.blocks[to+1].first-o.blocks[to].first == 1 {
			needed = o.blocks[to+1].at - begin // a single message, which may be of any size
		}
		if int(needed) > maxBytes-record.HeaderSize {
			break
		}
	}
	return o.blocks[from : to+1]
}

// addByOutline adds a slice of the plain batch at h.Pos of src.
func (rd *read) addByOutline(h *record.Header, src io.ReaderAt) (more bool, err error) {
	o, err := rd.loadOutline(h, src)
	if err != nil {
		return false, err
	}
	skip, want := rd.wanted(h)
	blocks := o.span(skip, want, rd.bytesLeft)
	first, end := blocks[0], blocks[len(blocks)-1]
	size := record.HeaderSize + int(end.at-first.at)
	if int(blocks[1].at-first.at)-blockBytes > rd.bytesLeft { // a single message that exceeds the limit
		if rd.Count > 0 {
			return false, nil
		}
		if err := rd.checkBudget(size); err != nil {
			return false, err
		}
	}
	owned := rd.newBuffer(size)
	copy(owned, o.header[:])
	body := owned[record.HeaderSize:size]
	if err := record.ReadRange(src, body, h, record.HeaderSize+int64(first.at)); err != nil {
		return false, err
	}
	rd.reader.keys.DecryptRange(o.header[:], body, int(first.at))
	for i, b := range blocks[:len(blocks)-1] {
		if maphash.Bytes(o.seed, body[b.at-first.at:blocks[i+1].at-first.at]) != b.sum {
			return false, h.BodyError("messages changed since the batch was verified")
		}
	}
	count, err := rd.appendSlice(&batch{data: owned[:size], owned: owned}, skip-uint64(first.first), min(want, uint64(end.first)-skip))
	return rd.advance(h, count), err
}

// loadOutline returns the outline of a batch. If the cache lacks it, it reads and verifies the whole batch.
func (rd *read) loadOutline(h *record.Header, src io.ReaderAt) (*outline, error) {
	key := cacheKey{rd.view.Group, h.ChainAfter}
	if o := rd.reader.cache.getOutline(key); o != nil {
		return o, nil
	}
	if err := rd.checkBudget(int(h.Length)); err != nil {
		return nil, err
	}
	buf := record.GetBuffer(int(h.Length))
	defer buf.Free()
	data := buf.Bytes[:h.Length]
	if err := record.ReadRange(src, data, h, 0); err != nil {
		return nil, err
	}
	if reason := record.VerifyBody(data, h, &rd.scratch); reason != "" {
		return nil, h.BodyError(reason)
	}
	header := [record.HeaderSize]byte(data) // before Decrypt clears the nonce
	if err := rd.reader.keys.Decrypt(data); err != nil {
		return nil, err
	}
	o, err := newOutline(header, data[record.HeaderSize:])
	if err == nil {
		rd.reader.cache.putOutline(key, o)
	}
	return o, err
}
