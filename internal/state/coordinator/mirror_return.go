package coordinator

import (
	"slices"
	"time"
)

// A group that has been used in this cluster can go back to the source of its mirror, and later move again. Each offset therefore
// remembers the source's: only a change of that shows that the group has worked there. A mere difference may be a deliberate local reset.

// recentCommit is how long after a local commit a reader without membership counts as running.
const recentCommit = 30 * time.Second

// clampedEpoch marks a clamped offset in a MirrorCommit or in a mirror's record. It never becomes a group's leader epoch.
const clampedEpoch = -2

// ClampTo limits an offset of a MirrorCommit to the end of a log. The result changes with that end, so it replaces no local offset.
func (o Offset) ClampTo(end int64) Offset {
	if o.Offset > end {
		o.Offset, o.LeaderEpoch, o.source = end, clampedEpoch, -markOf(o)
	}
	return o
}

func (o Offset) isClamped() bool { return o.LeaderEpoch == clampedEpoch }

// sourceMark is the offset that a mirror's source was last known to have, plus one; 0 = unknown. It is negated while the group's offset
// is a clamped copy of that.
type sourceMark int64

func markOf(atSource Offset) sourceMark {
	if atSource.isClamped() {
		return atSource.source
	}
	return sourceMark(atSource.Offset + 1)
}

// afterCommit returns the mark of an offset that has replaced the copy.
func (m sourceMark) afterCommit() sourceMark { return max(m, -m) }

// isCopy reports whether a group's offset is still the one that a mirror has stored.
func (o Offset) isCopy() bool {
	return o.source < 0 || o.source > 0 && o.source == sourceMark(o.Offset+1)
}

// asCopy returns an offset as a mirror's record has it. It has no leader epoch, since the source's epochs mean nothing here.
func (o Offset) asCopy(now time.Duration) Offset {
	if o.committed = now; !o.isClamped() {
		o.LeaderEpoch = -1
	}
	return o
}

// appendCopy encodes an offset of a MirrorCommit or of a mirror's record. A clamped one has its mark in place of its time.
func appendCopy(dst []byte, o Offset) []byte {
	if o.isClamped() {
		o.committed = time.Duration(o.source)
	}
	return appendOffset(dst, o)
}

func (d *decoder) copy() Offset {
	o := d.offset()
	if o.isClamped() {
		o.source, o.committed = sourceMark(o.committed), 0
	}
	return o
}

// sourceChanges is what the offsets at the source mean for a local group.
type sourceChanges struct {
	adopted []Offset // they replace the local ones
	noted   []Offset // the local ones stay
	behind  bool     // the source is ahead in a partition, and cannot be adopted
}

func (l *Leader) compareWithSource(c MirrorCommit) (changes sourceChanges) {
	g, now := l.state.groups[c.Group], l.timestamp()
	if g == nil {
		g = new(storedGroup)
	}
	isInUse := l.topicsInUse(c.Group)
	for i, o := range slices.Concat(c.Offsets, c.Defaults) {
		old, exists := g.offsets[o.Partition]
		exists = exists && old.Key == o.Key
		provisional := o.isClamped() || i >= len(c.Offsets) // it stands in only for a missing offset
		if exists && (provisional || old.source == markOf(o)) {
			continue
		}
		o = o.asCopy(now)
		ahead, keep := !exists || o.Offset > old.Offset, exists && old.source == 0 || isInUse(o.Key)
		if provisional && keep {
			continue
		}
		switch committedHere := !old.isCopy() && now-old.committed < recentCommit; {
		case ahead && keep:
			changes.behind = true
		case ahead, !keep && !committedHere:
			changes.adopted = append(changes.adopted, o)
		default:
			changes.noted = append(changes.noted, o)
		}
	}
	return changes
}

// followSource is [Leader.Mirror] for a group that has been used in this cluster.
func (l *Leader) followSource(c MirrorCommit, reply func(MirrorOutcome)) {
	changes, outcome := l.compareWithSource(c), MirrorLocal
	if changes.behind {
		outcome = MirrorLocalBehind
	}
	if len(changes.noted) > 0 && !c.CompareOnly && l.unfinished <= maxWriteBytes { // otherwise the next commit repeats it
		l.log(logRecord{kind: recordSourceNoted, group: c.Group, time: l.timestamp(), offsets: changes.noted}, func(error) {})
	}
	if len(changes.adopted) == 0 || changes.behind && c.CompareOnly {
		reply(outcome)
		return
	}
	l.logCopies(c, recordSourceAdopted, changes.adopted, outcome, reply)
}

// markCopies marks the copies from before an upgrade, which a handover has found equal to the source's. Otherwise a rewind here would look
// like progress at the source.
func (l *Leader) markCopies(c MirrorCommit, reply func(MirrorOutcome)) {
	var unmarked []Offset
	for _, o := range c.Offsets {
		if l.state.groups[c.Group].offsets[o.Partition].source == 0 {
			unmarked = append(unmarked, o.asCopy(l.timestamp()))
		}
	}
	l.logCopies(MirrorCommit{Group: c.Group}, recordSourceNoted, unmarked, MirrorStored, reply)
}

// noteSource marks the group's offsets with those of a record.
func (s *state) noteSource(r *logRecord) {
	g := s.groups[r.group]
	if g == nil {
		return
	}
	for _, atSource := range r.offsets {
		if o, exists := g.offsets[atSource.Partition]; exists && o.Key == atSource.Key {
			o.source = markOf(atSource)
			g.offsets[o.Partition] = o
		}
	}
}

// appendSourceMarks encodes the record that restores the marks of a group's offsets, if they have any.
func appendSourceMarks(dst []byte, group string, offsets []Offset) []byte {
	r := logRecord{kind: recordSourceNoted, group: group}
	for _, o := range offsets {
		if o.source < 0 {
			r.offsets = append(r.offsets, Offset{Key: o.Key, LeaderEpoch: clampedEpoch, source: o.source})
		} else if o.source > 0 {
			r.offsets = append(r.offsets, Offset{Key: o.Key, Offset: int64(o.source - 1)})
		}
	}
	if len(r.offsets) == 0 {
		return dst
	}
	return r.append(dst)
}
