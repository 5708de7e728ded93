package store

import "github.com/whippetmq/whippet/internal/protocol/recordbatch"

// DecompressZstd replaces the zstd batches by uncompressed ones, for a consumer that cannot read them. It drops the batches that then
// exceed maxBytes, except the first, or the node's memory budget. It fails if none remains.
func (f *Fetched) DecompressZstd(maxBytes int) error {
	size, count := 0, 0
	for i, batch := range f.Batches {
		var copied int64
		if recordbatch.Batch(batch).Codec() == recordbatch.Zstd {
			plain, err := recordbatch.Decompress(batch)
			if err != nil {
				return err
			}
			batch, copied = plain, int64(cap(plain))
		}
		if i > 0 && size+len(batch) > maxBytes || !f.charge(copied) {
			break
		}
		f.Batches[i], size, count = batch, size+len(batch), i+1
	}
	if count == 0 && len(f.Batches) > 0 {
		return f.read.budget.busyError()
	}
	clear(f.Batches[count:])
	f.Batches, f.Size, f.Saved = f.Batches[:count], size, max(0, f.Saved-max(0, size-f.Size))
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
