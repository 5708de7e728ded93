package partition

import (
	"errors"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// TierOp is the operation of a record of kind record.KindTier.
type TierOp uint8

// The operations on a manifest.
const (
	// TierUpload adds an object, or replaces one whose segment is still local.
	TierUpload TierOp = iota + 1
	// TierOffload raises the local start, at most to the end of the objects.
	TierOffload
	// TierReset deletes the offloaded messages, drops all objects and begins the next epoch.
	TierReset
	// TierImport puts the objects of a former partition before the log start of a new one, and begins tier.ImportEpoch.
	TierImport
	// TierGiveUp replaces an offloaded object with its placeholder.
	TierGiveUp
)

// ErrStaleChange is the result of a TierChange that had no effect, because the partition has changed since it was planned.
var ErrStaleChange = errors.New("partition: the manifest has changed")

// TierChange changes the manifest on every replica: a replica.Request.
type TierChange struct {
	Op         TierOp
	Generation uint64 // and Epoch: those of the manifest that it is meant for
	Epoch      uint32
	Object     tier.Object    // of TierUpload and TierGiveUp
	Keys       []record.KeyID // of TierUpload
	LocalStart uint64         // of TierOffload
	Run        tier.Run       // of TierImport

	// Term is the only one in which it is admitted. It is not part of the record.
	Term uint64
	// Done is called exactly once, on the shard's goroutine, when the change is applied here or failed. It must not block.
	Done func(error)
}

// Size is what the request counts for (replica.Request).
func (c *TierChange) Size() int { return cutSize + len(c.Run.Objects)*objectLen }

// Proposed does nothing: the request lends no memory (replica.Request).
func (c *TierChange) Proposed() {}

// Fail ends the request without a result of the state machine (replica.Request).
func (c *TierChange) Fail(err error) { c.Done(err) }

func (p *Replica) admitTier(c *TierChange) []byte {
	if !p.leading || c.Term != p.term {
		c.Fail(replica.ErrNotAdmitted)
		return nil
	}
	return record.AppendControl(nil, record.KindTier, appendTierChange(nil, c))
}

func (p *Replica) applyTier(e record.Entry, body []byte, rs []replica.Request) error {
	c, err := decodeTierChange(body)
	if errors.Is(err, replica.ErrUnknownEntry) {
		return err
	} else if err != nil {
		return p.broken(e, "tier", err)
	}
	outcome := ErrStaleChange
	if m := p.state.changedManifest(c); m != nil {
		if c.Op == TierReset {
			p.raiseStart(p.state.manifest.LocalStart)
		}
		if c.Op == TierGiveUp {
			p.transactionTable() // readers skip gaps only if it exists
		}
		if c.Op == TierImport {
			p.applyImport(m, c.Run)
		} else {
			p.setManifest(m)
		}
		outcome = nil
	}
	for _, r := range rs {
		if change, ok := r.(*TierChange); ok {
			change.Done(outcome)
		}
	}
	return nil
}

// changedManifest returns nil if a change has no effect. A trim, a purge or a compaction pass may have overtaken it.
func (s *state) changedManifest(c *TierChange) *Manifest {
	switch m := s.manifest.orEmpty(s.generation); {
	case c.Generation != m.Generation, c.Epoch != m.Epoch:
	case c.Op == TierUpload && s.image == nil && c.Object.Next <= s.next:
		return m.with(c.Object, c.Keys, s.keep)
	case c.Op == TierImport:
		return s.importedManifest(m, c.Run)
	case c.Op == TierGiveUp:
		return m.giveUp(c.Object)
	case c.Op == TierOffload:
		return m.offload(c.LocalStart)
	case c.Op == TierReset && len(m.Objects) > 0:
		return &Manifest{Generation: m.Generation, Epoch: m.Epoch + 1}
	}
	return nil
}

// setManifest changes the applied manifest. Polls must see it after a higher log start, and before the log hides the offloaded segments.
func (p *Replica) setManifest(m *Manifest) {
	p.state.manifest = m
	p.manifest.Store(m)
	p.releaseHistory()
}

// reportManifestKeys reports the keys of a restored manifest that this node lacks. No local batch may need them any more.
func (p *Replica) reportManifestKeys() {
	if p.state.manifest == nil || p.cfg.OnMissingKey == nil {
		return
	}
	for _, k := range p.state.manifest.Keys {
		if !p.cfg.Keys.Has(k.ID) {
			p.cfg.OnMissingKey(k.ID)
		}
	}
}
