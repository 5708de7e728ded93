package store

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// NeedsConfirmation reports whether a send's status must pass through [Partition.ConfirmRefusal] before its client sees it. A producer
// gives up its batch or its epoch after these refusals, and a deposed primary may decide them without the producer's latest batches.
func (p *Partition) NeedsConfirmation(code wire.ErrorCode) bool {
	return (code == command.ErrProducerSequence || code == command.ErrProducerUnknown || code == command.ErrTransactionState) && !p.Sole()
}

// ConfirmRefusal calls done with code if this node still leads in the current term, and otherwise with a status that the client retries.
// It does not block, so the group's goroutine may call it.
func (p *Partition) ConfirmRefusal(code wire.ErrorCode, done func(wire.ErrorCode)) {
	s, term := p.store, p.Leadership().Term
	s.mu.RLock()
	started := s.spawn(func() {
		if !p.VerifyLeader(s.ctx) || p.Leadership().Term != term {
			code = wire.ErrTransientNotAccepted
		}
		done(code)
	})
	s.mu.RUnlock()
	if !started {
		done(wire.ErrTransientNotAccepted)
	}
}
