package coordinator

import (
	"errors"
	"slices"
	"time"
)

// mirrorRenewal is the age at which an unchanged copy of an offset is logged again, so that it does not expire.
const mirrorRenewal = 24 * time.Hour

// errOwned is the result of a mirror commit that a local join or commit has preceded in the log.
var errOwned = errors.New("the group has an owner")

// MirrorCommit has the offsets of a group at the source of a mirror.
type MirrorCommit struct {
	Group   string
	Offsets []Offset
	// Defaults apply only to partitions in which the group has no offset yet.
	Defaults []Offset
	// CompareOnly changes no offset.
	CompareOnly bool
	// LogStarts makes Offsets the log starts of their partitions, to which the lower copies of all groups are raised. It excludes the fields
	// above.
	LogStarts bool
}

// MirrorOutcome is the result of a MirrorCommit. Nodes exchange its values.
type MirrorOutcome uint8

// The outcomes of a mirror commit.
const (
	MirrorUnknown     MirrorOutcome = iota // it may be repeated
	MirrorStored                           // the group has these offsets
	MirrorDiffers                          // it has others, and CompareOnly is set
	MirrorLocal                            // it has been used in this cluster
	MirrorLocalBehind                      // the same, and the source has a later offset that cannot replace the local one
	MirrorFull                             // see ErrOffsetsFull
	MirrorInvalid                          // see ErrInvalidGroupID
)

// isOwned reports whether a join or a commit of a user has been applied to a group.
func (s *state) isOwned(id string) bool {
	g := s.groups[id]
	return g != nil && g.owner != nobody
}

func (l *Leader) isLocal(id string) bool { return l.state.isOwned(id) || l.active[id].hasMembers() }

// applyMirrorCommit repeats the leader's check, which cannot see a local commit that is still in flight. A record without
// offsets restarts the retention of the whole group.
func (s *state) applyMirrorCommit(r *logRecord) error {
	if r.kind != recordSourceAdopted && s.isOwned(r.group) {
		return errOwned
	}
	if len(r.offsets) > 0 {
		offsets := slices.Clone(r.offsets)
		for i, o := range offsets {
			if o.isClamped() {
				offsets[i].LeaderEpoch, offsets[i].committed = -1, r.time
			}
		}
		s.applyToGroup(&logRecord{kind: recordCommit, group: r.group, time: r.time, offsets: offsets})
	} else if g := s.groups[r.group]; g != nil {
		g.changed = r.time
	}
	if r.kind != recordMirrorCommit {
		s.noteSource(r)
	}
	return nil
}

// KeepCopies keeps the groups from expiring that a mirror cannot renew, because it has lost touch with its source. It must precede
// [Leader.Expire]. synced returns when the topic of an offset last had all of its source, if it is an unpromoted mirror topic.
func (l *Leader) KeepCopies(synced func(Key) (at time.Duration, mirrored bool)) {
	now := l.timestamp()
	for id, g := range l.state.groups {
		if l.unfinished > maxExpiryBytes {
			return
		} else if g.owner != nobody || now-g.changed < mirrorRenewal {
			continue
		}
		for topic, t := range g.topics {
			if at, mirrored := synced(t.key(topic)); mirrored && now-at >= mirrorRenewal {
				l.log(logRecord{kind: recordMirrorCommit, group: id, time: now}, func(error) {})
				break
			}
		}
	}
}

// Mirror stores the offsets that a group has at the source. It logs only those that have changed or need renewal.
func (l *Leader) Mirror(c MirrorCommit, reply func(MirrorOutcome)) {
	switch {
	case c.LogStarts:
		l.raiseCopies(c.Offsets, reply)
	case l.isLocal(c.Group):
		l.followSource(c, reply)
	default:
		if due := l.dueOffsets(c); c.CompareOnly && len(due) == 0 {
			l.markCopies(c, reply)
		} else {
			l.logCopies(c, recordSourceCopied, due, MirrorStored, reply)
		}
	}
}

// raiseCopies leaves the offsets alone that have been committed in this cluster, or are in use here.
func (l *Leader) raiseCopies(logStarts []Offset, reply func(MirrorOutcome)) {
	starts, now := make(map[Key]int64, len(logStarts)), l.timestamp()
	for _, o := range logStarts {
		starts[o.Key] = o.Offset
	}
	outcome, pending := MirrorStored, 1
	done := func(o MirrorOutcome) {
		if o == MirrorUnknown {
			outcome = o
		}
		if pending--; pending == 0 {
			reply(outcome)
		}
	}
	for id, g := range l.state.groups {
		var raised []Offset
		kind, local := recordMirrorCommit, l.isLocal(id)
		for _, o := range g.offsets {
			if start, known := starts[o.Key]; known && 0 <= o.Offset && o.Offset < start && (!local || o.isCopy()) {
				raised = append(raised, Offset{Key: o.Key, Offset: start, LeaderEpoch: -1, Metadata: o.Metadata, committed: now})
			}
		}
		if local && len(raised) > 0 {
			isInUse := l.topicsInUse(id)
			kind, raised = recordSourceAdopted, slices.DeleteFunc(raised, func(o Offset) bool { return isInUse(o.Key) })
		}
		if len(raised) > 0 {
			pending++
			l.logCopies(MirrorCommit{Group: id}, kind, raised, MirrorStored, done)
		}
	}
	done(MirrorStored)
}

func (l *Leader) logCopies(c MirrorCommit, kind recordKind, offsets []Offset, success MirrorOutcome, reply func(MirrorOutcome)) {
	err := l.authorizeWrite(Caller{Manager: true}, c.Group)
	if err == nil {
		err = l.checkOffsets(nobody, c.Group, offsets)
	}
	switch {
	case err != nil, len(offsets) == 0:
		reply(mirrorOutcome(err, success))
	case c.CompareOnly:
		reply(MirrorDiffers)
	default:
		r := logRecord{kind: kind, group: c.Group, time: l.timestamp(), offsets: offsets}
		l.log(r, l.trackWidening(c.Group, offsets, func(err error) { reply(mirrorOutcome(err, success)) }))
	}
}

// dueOffsets returns the offsets that have to be logged.
func (l *Leader) dueOffsets(c MirrorCommit) (due []Offset) {
	var stored map[Partition]Offset
	if g := l.state.groups[c.Group]; g != nil {
		stored = g.offsets
	}
	now := l.timestamp()
	for i, o := range slices.Concat(c.Offsets, c.Defaults) {
		old, exists := stored[o.Partition]
		if exists = exists && old.Key == o.Key; exists && i >= len(c.Offsets) {
			if o = old; o.source < 0 {
				o.LeaderEpoch = clampedEpoch
			}
		}
		// A handover must await the mark of a clamped offset, or the source's last commit would later look like a change.
		unmarked := old.source != markOf(o) && (!c.CompareOnly || o.isClamped())
		renew := now-old.committed >= mirrorRenewal && !c.CompareOnly
		if !exists || old.Offset != o.Offset || old.Metadata != o.Metadata || unmarked || renew {
			due = append(due, o.asCopy(now))
		}
	}
	return due
}

func mirrorOutcome(err error, success MirrorOutcome) MirrorOutcome {
	switch {
	case err == nil:
		return success
	case errors.Is(err, errOwned):
		return MirrorLocal
	case errors.Is(err, ErrOffsetsFull):
		return MirrorFull
	case errors.Is(err, ErrInvalidGroupID):
		return MirrorInvalid
	}
	return MirrorUnknown
}

// modeLogStarts takes the place of the flag CompareOnly in an encoded commit.
const modeLogStarts = 2

// Append encodes the commit for another node.
func (c *MirrorCommit) Append(dst []byte) []byte {
	dst = appendList(appendList(appendBytes(dst, c.Group), c.Offsets, appendCopy), c.Defaults, appendCopy)
	if c.LogStarts {
		return append(dst, modeLogStarts)
	}
	return appendFlag(dst, c.CompareOnly)
}

// DecodeMirrorCommits decodes a sequence of commits.
func DecodeMirrorCommits(data []byte) (commits []MirrorCommit, _ error) {
	d := newDecoder(data)
	for d.OK() && len(d.Rest()) > 0 {
		c := MirrorCommit{Group: d.string(), Offsets: decodeList(d, d.copy), Defaults: decodeList(d, d.copy)}
		mode := d.U8()
		if c.CompareOnly, c.LogStarts = mode == 1, mode == modeLogStarts; mode > modeLogStarts {
			d.Failf("mirror commit of mode %d", mode)
		}
		commits = append(commits, c)
	}
	return commits, d.Err()
}
