package tier

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// ImportEpoch is the epoch of imported objects, in generation 0. They are above the floor of a new partition, so the collector leaves
// them alone while they are being copied.
const ImportEpoch = 1

// Run is a contiguous sequence of a partition's objects. A new partition can import it if it begins at the offset End, and in a term
// that is not below LastTerm: Kafka's clients require leader epochs to ascend with offsets.
type Run struct {
	// Group, Generation and Epoch are part of the objects' names.
	Group      group.ID
	Generation uint64
	Epoch      uint32

	Start    uint64 // the log start, which is in the first object
	Readable uint64 // the offset after the last plain or committed message, or Start
	LastTerm uint64
	Objects  []Object
	Keys     []KeyUse
}

// KeyUse is an encryption key that objects need.
type KeyUse struct {
	ID   record.KeyID
	Next uint64 // the end of the last such object
}

// AddKeyUses records the keys of an object that ends at next. It modifies uses.
func AddKeyUses(uses []KeyUse, keys []record.KeyID, next uint64) []KeyUse {
	for _, id := range keys {
		if i := slices.IndexFunc(uses, func(k KeyUse) bool { return k.ID == id }); i >= 0 {
			uses[i].Next = max(uses[i].Next, next)
		} else {
			uses = append(uses, KeyUse{id, next})
		}
	}
	return uses
}

// End returns the offset after the last object, or Start if there is none.
func (r Run) End() uint64 { return max(r.Start, Log{Objects: r.Objects}.End()) }

// LastTime returns the append time of the last record in µs, or 0.
func (r Run) LastTime() uint64 {
	if len(r.Objects) == 0 {
		return 0
	}
	return r.Objects[len(r.Objects)-1].LastTime
}

// Bytes returns the size of the objects.
func (r Run) Bytes() (n uint64) {
	for _, o := range r.Objects {
		n += uint64(o.Size)
	}
	return n
}

func (r Run) name(o Object) Name { return Name{r.Group, r.Generation, r.Epoch, o.Base, o.Next, o.Sum} }

// Gap is a range of offsets that was uploaded, and has no usable object.
type Gap struct {
	From, Next uint64
	Cause      string
}

func (g Gap) String() string { return fmt.Sprintf("offsets %d to %d: %s", g.From, g.Next-1, g.Cause) }

// Remains is what a store has of a partition. Both lists ascend.
type Remains struct {
	Runs []Run
	Gaps []Gap
}

// First returns the oldest run, or an empty one.
func (r Remains) First() Run {
	if len(r.Runs) == 0 {
		return Run{}
	}
	return r.Runs[0]
}

// Last returns the newest run, or an empty one.
func (r Remains) Last() Run {
	if len(r.Runs) == 0 {
		return Run{}
	}
	return r.Runs[len(r.Runs)-1]
}
