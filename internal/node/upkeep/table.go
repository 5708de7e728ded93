package upkeep

import (
	"sync"

	"github.com/whippetmq/whippet/internal/node/store"
)

// table has state for the replicas that need it, so an idle partition costs nothing. A lookup takes no lock.
type table[T any] struct{ entries sync.Map }

// get returns nil if the partition has no entry.
func (t *table[T]) get(p Partition) *T {
	entry, _ := t.entries.Load(p.Partition)
	state, _ := entry.(*T)
	return state
}

// ensure creates a missing entry. That of a stopped replica is not kept, since nothing would drop it.
func (t *table[T]) ensure(p Partition) *T {
	if state := t.get(p); state != nil {
		return state
	}
	entry, _ := t.entries.LoadOrStore(p.Partition, new(T))
	if p.Deleted() {
		t.drop(p.Partition)
	}
	return entry.(*T)
}

func (t *table[T]) drop(p *store.Partition) { t.entries.Delete(p) }

func (t *table[T]) all(yield func(*store.Partition, *T) bool) {
	t.entries.Range(func(p, state any) bool { return yield(p.(*store.Partition), state.(*T)) })
}
