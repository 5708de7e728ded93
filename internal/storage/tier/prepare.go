package tier

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// blockSize is the length at which a block is closed. Its last record may extend beyond it.
const blockSize = 1 << 20

// Upload is a verified segment with its footer.
type Upload struct {
	Object

	Keys []record.KeyID // with which its batches are encrypted
	MD5  [md5.Size]byte // of Body, so the store rejects a file that has changed since it was verified
	Body io.ReaderAt    // Size bytes; valid while the file is open
}

// Prepare reads a sealed segment once, verifies every record and builds the footer. start and end are the states around its records,
// and aborts the aborted transactions that overlap it, by first offset. Those with a marker in the segment may be missing. Equal input
// gives equal bytes on every node.
//
// It fails with a *record.CorruptionError for path, or with a *record.DecryptError: the timestamps of Iggy batches are in their bodies.
func Prepare(
	ctx context.Context, file io.ReaderAt, path string, start, end record.State, keys *record.Keys, aborts []txn.Abort,
) (*Upload, error) {
	b := footerBuilder{Footer: Footer{Aborts: aborts}, keys: keys}
	return b.build(ctx, file, path, start, end)
}

func (b *footerBuilder) build(ctx context.Context, file io.ReaderAt, path string, start, end record.State) (*Upload, error) {
	if end.Offset <= start.Offset {
		return nil, fmt.Errorf("segment %s has no offsets", path)
	}
	b.md5, b.blockSum = md5.New(), xxh3.New()
	if err := b.scan(ctx, file, start, end); err != nil {
		return nil, record.AsCorruption(path, err)
	}
	b.Aborts = b.aborts.complete(b.Aborts)
	footer := b.encode()
	size := end.Pos + int64(len(footer))
	if size > math.MaxUint32 {
		return nil, fmt.Errorf("segment %s is too large for an object: %d bytes", path, size)
	}
	o := Object{
		Base: start.Offset, Next: end.Offset, FirstTime: b.FirstTime, MaxTimestamp: NoTimestamp, Sum: xxh3.Hash(footer),
		Size: uint32(size), DataBytes: b.DataBytes, FooterBytes: uint32(len(footer)), Flags: b.Flags,
	}
	for _, block := range b.Blocks {
		o.LastTime, o.MaxTimestamp = max(o.LastTime, block.LastTime), max(o.MaxTimestamp, block.MaxTimestamp)
	}
	b.md5.Write(footer)
	return &Upload{Object: o, Keys: b.Keys, MD5: [md5.Size]byte(b.md5.Sum(nil)), Body: &objectBody{file, end.Pos, footer}}, nil
}

// footerBuilder computes a footer from the records of a segment.
type footerBuilder struct {
	Footer

	keys           *record.Keys
	aborts         abortFinder
	md5            hash.Hash
	open           Block // not yet in Blocks
	blockSum       *xxh3.Hasher
	scratch, plain []byte
}

func (b *footerBuilder) scan(ctx context.Context, file io.ReaderAt, start, end record.State) error {
	header := make([]byte, record.SegmentHeaderSize)
	if err := record.ReadRange(file, header, &record.Header{Index: start.Index + 1}, 0); err != nil {
		return err
	}
	if _, found, reason := record.ParseSegmentHeader(header); reason != "" || found.Chain != start.Chain {
		return &record.ScanError{Index: start.Index + 1, Reason: cmp.Or(reason, "segment header does not continue the chain")}
	}
	b.open = Block{Base: start.Offset, Next: start.Offset, MaxTimestamp: NoTimestamp}
	b.addBytes(header)
	sc := record.Scanner{File: file, State: start, Chained: true, End: end.Pos}
	for sc.State.Pos < end.Pos {
		h, data, err := sc.Next()
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if err := b.addRecord(&h, data); err != nil {
			return err
		}
	}
	if sc.State.Chain != end.Chain || sc.State.Offset != end.Offset {
		return &record.ScanError{Pos: start.Pos, Index: start.Index + 1, Reason: "records differ from those of the log"}
	}
	b.closeBlock()
	return nil
}

// addRecord may overwrite data.
func (b *footerBuilder) addRecord(h *record.Header, data []byte) error {
	if reason := record.VerifyBody(data, h, &b.scratch); reason != "" {
		return h.BodyError(reason)
	}
	if b.open.Size >= blockSize {
		b.closeBlock()
	}
	if b.addBytes(data); !h.IsData() {
		return nil
	}
	b.aborts.add(h, data)
	if id, encrypted := record.KeyOf(data); encrypted && !slices.Contains(b.Keys, id) {
		b.Keys = append(b.Keys, id)
	}
	if n := len(b.Terms); n == 0 || b.Terms[n-1].Term != h.Term {
		b.Terms = append(b.Terms, Term{Base: h.Offset, Term: h.Term})
	}
	b.Terms[len(b.Terms)-1].Next = h.NextOffset()
	b.FirstTime, b.DataBytes = cmp.Or(b.FirstTime, h.Timestamp), b.DataBytes+uint32(h.Length)
	b.open.Next, b.open.LastTime = h.NextOffset(), max(b.open.LastTime, h.Timestamp)
	return b.addTimestamps(h, data)
}

func (b *footerBuilder) addBytes(data []byte) {
	b.md5.Write(data)
	_, _ = b.blockSum.Write(data) // never fails
	b.open.Size += int64(len(data))
}

func (b *footerBuilder) closeBlock() {
	b.open.Sum = b.blockSum.Sum64()
	b.blockSum.Reset()
	b.Blocks = append(b.Blocks, b.open)
	b.open = Block{Pos: b.open.Pos + b.open.Size, Base: b.open.Next, Next: b.open.Next, MaxTimestamp: NoTimestamp}
}

// addTimestamps accounts for the timestamps that Kafka's consumers see in a data record. It decrypts the record in place.
func (b *footerBuilder) addTimestamps(h *record.Header, data []byte) (err error) {
	newest := &b.open.MaxTimestamp
	switch {
	case h.Marker:
		return nil
	case h.Packed:
		*newest = max(*newest, record.MaxTimestamp(data))
		return nil
	}
	if err := b.keys.Decrypt(data); err != nil {
		return err
	}
	switch {
	case h.Sparse, record.IsKept(data):
		runs, err := record.DecodeKept(data)
		if err != nil {
			return fmt.Errorf("decode the record at offset %d: %w", h.Offset, err)
		}
		for run := range runs.All() {
			for m := range run.Messages() {
				*newest = max(*newest, kafkarecord.Decode(&m).Timestamp)
			}
		}
		return nil
	case h.Compressed:
		if b.plain, err = compressed.Decompress(b.plain[:0], data, record.MaxSize); err != nil {
			return fmt.Errorf("decompress the batch at offset %d: %w", h.Offset, err)
		}
		data = b.plain
	}
	for m := range wire.Batch(data).Messages() {
		*newest = max(*newest, kafkarecord.Decode(&m).Timestamp)
	}
	return nil
}

// objectBody is the first size bytes of a file, followed by a footer.
type objectBody struct {
	file   io.ReaderAt
	size   int64
	footer []byte
}

func (o *objectBody) ReadAt(p []byte, pos int64) (n int, err error) {
	if pos < o.size {
		head := p[:min(int64(len(p)), o.size-pos)]
		switch n, err = o.file.ReadAt(head, pos); {
		case n < len(head) && errors.Is(err, io.EOF):
			return n, io.ErrUnexpectedEOF
		case n < len(head):
			return n, err
		}
	}
	rest, err := bytes.NewReader(o.footer).ReadAt(p[n:], max(0, pos-o.size))
	return n + rest, err
}
