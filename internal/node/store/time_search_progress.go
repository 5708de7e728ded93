package store

import (
	"slices"

	"github.com/whippetmq/whippet/internal/storage/tier"
)

// maxScannedRanges is the number of ranges that a partition remembers. A search needs one for each piece of up to three blocks.
const maxScannedRanges = 256

// scannedRange summarizes a read within one block of an object.
type scannedRange struct {
	object     uint64 // its checksum
	first, end uint64
	newest     ListedOffset // the first record with the highest timestamp, if there is one
}

// scannedRanges keeps the progress of searches by record time among offloaded messages, oldest first. Each cache miss ends an attempt,
// and one that started over would never finish while the cache cannot hold all its blocks at once.
type scannedRanges []scannedRange

// reader wraps read for one object. Of a known range whose timestamps are all below sought, it visits only the newest record, and reads
// nothing.
func (s *scannedRanges) reader(object uint64, footer *tier.Footer, sought int64, read timeReader) timeReader {
	return func(from uint64, visit func(ListedOffset)) (uint64, error) {
		same := func(r scannedRange) bool { return r.object == object && r.first == from }
		if i := slices.IndexFunc(*s, same); i >= 0 && (*s)[i].newest.Timestamp < sought {
			known := (*s)[i]
			if known.newest.Offset >= 0 {
				visit(known.newest)
			}
			return known.end, nil
		}
		newest, blockEnd := noOffset(), footer.BlocksFrom(from)[0].Next
		next, err := read(from, func(r ListedOffset) {
			if uint64(r.Offset) < blockEnd && r.Timestamp > newest.Timestamp {
				newest = r
			}
			visit(r)
		})
		if err == nil {
			*s = append(slices.DeleteFunc(*s, same), scannedRange{object, from, min(next, blockEnd), newest})
			*s = (*s)[max(0, len(*s)-maxScannedRanges):]
		}
		return next, err
	}
}
