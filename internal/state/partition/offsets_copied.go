package partition

import "github.com/whippetmq/whippet/wire"

// CopyChanges reports whether a [CopyOffset] would change the applied state. It may be called from any goroutine.
func (p *Replica) CopyChanges(kind wire.ConsumerKind, key uint32, offset uint64) bool {
	p.offsets.mu.RLock()
	defer p.offsets.mu.RUnlock()
	stored, ok := p.offsets.stored[offsetKey{kind, key}]
	return !ok || stored.copied && stored.offset != offset
}
