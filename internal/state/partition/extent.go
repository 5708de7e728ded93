package partition

import (
	"bytes"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// ExtentEnd returns the offset after the messages that are verified together with one offset, and are therefore lost together: its batch,
// its block of an object, or the whole object if the footer is lost. It returns 0 if no intact header tells. It may be called from any
// goroutine, and fails like Poll while the object store has not answered.
func (p *Replica) ExtentEnd(offset uint64) (end uint64, err error) {
	err = p.readConsistently(func(s readState) (err error) {
		if remote := p.offloaded(s.manifest); offset < remote.End() {
			end, err = remoteExtentEnd(remote, offset)
			return err
		}
		found, err := p.localBatchAt(s, offset)
		end = found.Next
		return err
	})
	return end, err
}

// localBatchAt describes the batch that has an offset, with a copy of its header. The result is zero if no intact header tells.
func (p *Replica) localBatchAt(s readState, offset uint64) (found reader.Batch, _ error) {
	if offset >= s.Next {
		return found, nil
	}
	if err := p.takeView(s, offset, 1, 1, 0, offset+1); err != nil {
		return found, err
	}
	var out reader.Result
	defer out.Release()
	headerOnly := func(b reader.Batch) bool {
		found = b
		found.Header = bytes.Clone(b.Header)
		return false
	}
	_ = s.reader.Read(localReads, s.view, reader.Query{From: offset, MaxCount: 1, MaxBytes: 1, Filter: headerOnly}, &out) // found stays zero
	return found, nil
}

func remoteExtentEnd(remote tier.Log, offset uint64) (uint64, error) {
	o := remote.ObjectsFrom(offset)[0]
	switch footer, err := remote.Footer(o); {
	case tier.IsLost(err):
		return o.Next, nil
	case err != nil:
		return 0, err
	default:
		return footer.BlocksFrom(offset)[0].Next, nil
	}
}
