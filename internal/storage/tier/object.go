package tier

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/objstore"
)

// ErrCorrupt means that the store has returned other bytes than those that were uploaded.
var ErrCorrupt = errors.New("the object is corrupt")

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// truncationAsCorruption classifies the error of a store that has found an object too short.
func truncationAsCorruption(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated: %w", ErrCorrupt, err)
	}
	return err
}

// NoTimestamp is the highest record timestamp of a range in which no record has one.
const NoTimestamp = -1

// Object describes an uploaded segment. It is the entry of a partition's manifest.
type Object struct {
	Base, Next          uint64 // its offsets
	FirstTime, LastTime uint64 // append times, µs
	MaxTimestamp        int64  // the highest that Kafka's consumers see, ms
	Sum                 uint64 // of the footer, which has the checksums of all other bytes
	Size                uint32 // including the footer
	DataBytes           uint32 // of the data records
	FooterBytes         uint32
	Flags               uint32 // those of the footer
}

// footerPos returns the position of the footer, which is the length of the segment.
func (o Object) footerPos() int64 { return int64(o.Size) - int64(o.FooterBytes) }

// parseFooter is ParseFooter for bytes that must be the footer of o.
func (o Object) parseFooter(b []byte) (*Footer, error) {
	if xxh3.Hash(b) != o.Sum {
		return nil, corrupt("the footer does not match the manifest's checksum")
	}
	f, err := ParseFooter(b)
	if err == nil && (f.Base() != o.Base || f.Next() != o.Next) {
		return nil, corrupt("the footer has the offsets %d to %d", f.Base(), f.Next()-1)
	}
	return f, err
}

// VerifyObject reads the footer of an object, or with deep all of it, and compares the checksums. An error that is neither
// fs.ErrNotExist nor ErrCorrupt says nothing about the object.
func VerifyObject(ctx context.Context, store objstore.Store, name string, o Object, deep bool) error {
	b := make([]byte, o.FooterBytes)
	if err := objstore.Read(ctx, store, name, o.footerPos(), b); err != nil {
		return truncationAsCorruption(err)
	}
	f, err := o.parseFooter(b)
	if err != nil || !deep {
		return err
	}
	body, err := store.Open(ctx, name, 0, o.footerPos())
	if err != nil {
		return err
	}
	defer body.Close()
	for _, block := range f.Blocks {
		if err := block.Verify(body); err != nil {
			return err
		}
	}
	return nil
}

// Verify reads the bytes of a block from r, and compares their checksum.
func (b Block) Verify(r io.Reader) error {
	sum := xxh3.New()
	if _, err := io.CopyN(sum, r, b.Size); err != nil {
		return fmt.Errorf("read the block at byte %d: %w", b.Pos, err)
	}
	return b.checkSum(sum.Sum64())
}

func (b Block) checkSum(sum uint64) error {
	if sum != b.Sum {
		return corrupt("the block at byte %d does not match its checksum", b.Pos)
	}
	return nil
}
