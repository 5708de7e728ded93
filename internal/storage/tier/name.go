package tier

import (
	"cmp"
	"fmt"
	"math"

	"github.com/whippetmq/whippet/internal/base/group"
)

// DataPrefix begins the name of every segment object.
const DataPrefix = "data/"

// Name identifies the object of a segment within a [Bucket].
type Name struct {
	Group      group.ID
	Generation uint64 // of purges
	Epoch      uint32 // counts the resets within a generation
	Base, Next uint64 // the first offset, and the one after the last
	Sum        uint64 // the checksum of the footer
}

func (n Name) String() string {
	return fmt.Sprintf(DataPrefix+"%016x/%d-%d/%020d-%020d-%016x", uint64(n.Group), n.Generation, n.Epoch, n.Base, n.Next, n.Sum)
}

// ParseName accepts exactly what [Name.String] returns.
func ParseName(text string) (n Name, ok bool) {
	_, err := fmt.Sscanf(text, DataPrefix+"%x/%d-%d/%d-%d-%x", &n.Group, &n.Generation, &n.Epoch, &n.Base, &n.Next, &n.Sum)
	return n, err == nil && n.String() == text
}

// Floor is the position below which a partition will never need an object again.
type Floor struct {
	Generation uint64
	Epoch      uint32
	Start      uint64 // the log start
}

// DeletedFloor returns the floor of a partition that has been deleted.
func DeletedFloor() Floor { return Floor{math.MaxUint64, math.MaxUint32, math.MaxUint64} }

// Dead reports whether an object of the partition is below the floor.
func (f Floor) Dead(n Name) bool {
	return cmp.Or(cmp.Compare(n.Generation, f.Generation), cmp.Compare(n.Epoch, f.Epoch), cmp.Compare(n.Next, f.Start)) <= 0
}
