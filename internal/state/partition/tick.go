package partition

import (
	"math"

	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Least time between two forget records, in µs: normally, and while the table is crowded or rows are left over. Without
// it a primary whose records do not commit would propose the same rows at every tick.
const (
	forgetEvery  = 60_000_000
	forgetUrgent = 1_000_000
)

// notTold is no index of an entry.
const notTold = math.MaxUint64

// Tick returns control entries to propose: rows and producers that may be forgotten, a date for offsets that have none, and abort indexes.
// Only the primary decides; replicas follow the records. now is ignored in favour of the partition's own clock, which also stamps entries.
func (p *Replica) Tick(uint64) [][]byte {
	if !p.leading {
		return nil
	}
	p.tellRetain()
	p.idle.Sample(p.cfg.Clock.Mono(), p.cfg.ForgetAfter, p.state.stamp)
	var out [][]byte
	now := p.entryTime()
	if p.offsets.undated && !p.dating {
		p.dating = true
		out = append(out, record.AppendControl(nil, record.KindCommands, appendCommands(nil, now, p.cfg.OffsetKeys, nil)))
	}
	if rec := p.forgetIdle(now); rec != nil {
		out = append(out, rec)
	}
	if rec := p.expireProducers(now); rec != nil {
		out = append(out, rec)
	}
	return p.indexAborts(out)
}

func (p *Replica) tellRetain() {
	log := p.log.Load()
	if log == nil || p.cfg.OnRetentionDue == nil {
		return
	}
	if sealed := log.LastSealed(); sealed != p.told {
		p.told = sealed
		p.cfg.OnRetentionDue()
	}
}

// forgetIdle returns the record that forgets clients without a session: those that have expired and, in a crowded table, more recent
// ones. It returns nil when there is none to be written now.
func (p *Replica) forgetIdle(now uint64) []byte {
	crowded := p.dedup.crowded()
	if !crowded {
		p.dedup.arrivals = 0
	}
	if p.dedup.kept == 0 {
		return nil
	}
	if cutoff := p.idleCutoff(p.forgetAfter()); !crowded && (cutoff == 0 || p.dedup.oldest.used > cutoff) {
		return nil
	}
	idle := p.idleTime()
	pause := scale.ExpiryInterval.OrMicros(forgetEvery)
	if p.crowded || crowded {
		pause = forgetUrgent
	}
	if p.forgotAt != 0 && now < p.forgotAt+pause {
		return nil
	}
	p.forgotAt = now
	if p.cfg.HasSession != nil {
		p.dedup.retainSessions(idle, p.cfg.HasSession)
	}
	ids, cutoff := p.dedup.idleRows(nil, idle, maxForgetPerTick), ago(idle, p.forgetAfter())
	if p.cfg.HasSession != nil && p.dedup.crowded() {
		ids, cutoff = p.dedup.evictableRows(idle, p.cfg.HasSession, rowsPerArrival*int(p.dedup.arrivals), maxForgetPerTick)
		p.dedup.arrivals = 0
	}
	// A full record means that more rows may be waiting.
	p.crowded = len(ids) == maxForgetPerTick
	if len(ids) == 0 {
		return nil
	}
	return record.AppendControl(nil, record.KindForget, appendForget(nil, cutoff, ids))
}
