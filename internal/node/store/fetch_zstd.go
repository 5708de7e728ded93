package store

import "github.com/whippetmq/whippet/internal/protocol/recordbatch"

// DecompressZstd replaces the zstd batches by uncompressed ones, for a consumer that cannot read them. It drops the batches that then
// exceed maxBytes, except the first, or the node's memory budget. It fails if none remains. The fetch must not have used Join.
func (f *Fetched) DecompressZstd(maxBytes int) error {
	batches, size := f.Batches, f.Size
	f.Batches, f.Size, f.Count = batches[:0], 0, 0
	defer func() { clear(batches[len(f.Batches):]) }()
	for i, batch := range batches {
		var copied int64
		if recordbatch.Batch(batch).Codec() == recordbatch.Zstd {
			plain, err := recordbatch.Decompress(batch)
			if err != nil {
				return err
			}
			batch, copied = plain, int64(cap(plain))
		}
		if i > 0 && f.Size+len(batch) > maxBytes || !f.charge(copied) {
			break
		}
		f.addBatch(batch)
	}
	if len(f.Batches) == 0 && len(batches) > 0 {
		return f.read.budget.busyError()
	}
	f.Saved = max(0, f.Saved-max(0, f.Size-size))
	return nil
}

// charge adds n bytes to the memory that f holds, if they fit into the node's account.
func (f *Fetched) charge(n int64) bool {
	if n > 0 && !f.read.budget.account.Take(n) {
		return false
	}
	f.read.budget.held.Add(n)
	f.read.charged += n
	return true
}
