package tier

import (
	"bytes"
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// FlagPlaceholder marks an object that stands for one that an operator has given up.
const FlagPlaceholder = 1

// IsPlaceholder reports whether the object has FlagPlaceholder.
func (o Object) IsPlaceholder() bool { return o.Flags&FlagPlaceholder != 0 }

// Placeholder builds an ordinary object that has only gaps at the offsets of a lost one, and expires when that would have.
//
// term must be that of the preceding offset. Leader epochs then still ascend, and none ends earlier than it did, which a Kafka consumer
// would take for a truncation. No aborts are needed: the other objects list their own, and a fetch ends with its object.
func Placeholder(ctx context.Context, lost Name, lastTime, term uint64) (*Upload, error) {
	start := record.State{Term: term, Offset: lost.Base, Generation: lost.Generation, Pos: record.SegmentHeaderSize}
	data, end := make([]byte, record.SegmentHeaderSize), start
	record.PutSegmentHeader(data, uint64(lost.Group), start)
	for end.Offset < lost.Next {
		at := record.Position{Partition: lost.Group.Partition(), Offset: end.Offset, Timestamp: lastTime}
		gap := record.Entry{Index: end.Index + 1, Term: term, Data: record.AppendGap(nil, at, uint32(min(lost.Next-end.Offset, record.MaxGap)))}
		var stored [record.HeaderSize]byte
		end = record.PutDataHeader(stored[:], &gap, end)
		data = append(data, stored[:]...)
	}
	b := footerBuilder{Footer: Footer{Flags: FlagPlaceholder}}
	return b.build(ctx, bytes.NewReader(data), lost.String(), start, end)
}

// IsPlaceholder reads the footer of a listed object. One that is missing or corrupt is no placeholder.
func IsPlaceholder(ctx context.Context, source Opener, name Name, size int64) (bool, error) {
	f, err := fetchFooter(ctx, source, name, size)
	if IsLost(err) {
		return false, nil
	}
	return err == nil && f.Flags&FlagPlaceholder != 0, err
}

// LastTerm reads the term of an object's last offset from its footer.
func LastTerm(ctx context.Context, source Source, name Name, o Object) (uint64, error) {
	f, err := fetchFooter(ctx, source, name, int64(o.Size))
	if err != nil {
		return 0, err
	}
	return f.Terms[len(f.Terms)-1].Term, nil
}

// verifyReplaced downloads the objects that have a placeholder, and sets their damage. A corrupt one may have an intact footer. An intact
// one is preferred: it was restored, and its placeholder may never have entered the manifest.
func verifyReplaced(ctx context.Context, source Source, found []surveyed) error {
	replaced := map[uint64]bool{}
	for _, s := range found {
		if s.object.IsPlaceholder() {
			replaced[s.name.Base] = true
		}
	}
	for i, s := range found {
		if !replaced[s.name.Base] || s.damage != nil || s.object.IsPlaceholder() {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, transferTime(s.size))
		store, prefix := source.root()
		err := VerifyObject(ctx, store, prefix+s.name.String(), s.object, true)
		if cancel(); err != nil && !errors.Is(err, ErrCorrupt) {
			return err
		}
		found[i].damage = err
	}
	return nil
}
