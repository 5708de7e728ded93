package coordinator

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func copyOf(offsets ...Offset) MirrorCommit { return MirrorCommit{Group: "g", Offsets: offsets} }

// mirror runs a commit, and reports whether it has logged a record.
func (r *rig) mirror(c MirrorCommit, want MirrorOutcome) (logged bool) {
	r.t.Helper()
	var got MirrorOutcome
	r.do(func(l *Leader) { l.Mirror(c, func(o MirrorOutcome) { got = o }) })
	logged = got == MirrorUnknown
	if r.replicate(); got != want {
		r.t.Fatalf("outcome %d, want %d", got, want)
	}
	return logged
}

func (r *rig) wantPositions(want ...int64) {
	r.t.Helper()
	offsets, err := r.offsets(alice)
	var got []int64
	for _, o := range offsets {
		got = append(got, o.Offset)
	}
	if r.want(err, nil); !reflect.DeepEqual(got, want) {
		r.t.Fatalf("offsets %v, want %v", got, want)
	}
}

func TestMirrorCommitFollowsTheSource(t *testing.T) {
	r, o := newRig(t), offset(0, 7)
	r.mirror(copyOf(o), MirrorStored)
	o.Metadata, o.LeaderEpoch = "\xffstream time", 9
	r.mirror(copyOf(o), MirrorStored)
	r.failover()
	if got, _ := r.offsets(alice); got[0].Metadata != o.Metadata || got[0].LeaderEpoch != -1 {
		t.Fatalf("stored %+v", got)
	}
	if r.mirror(copyOf(o), MirrorStored) {
		t.Error("an unchanged offset was logged")
	}
	r.mirror(MirrorCommit{Group: "g", Offsets: []Offset{offset(0, 3)}, CompareOnly: true}, MirrorDiffers)
	r.mirror(MirrorCommit{Group: "g", Defaults: []Offset{offset(0, 9), offset(1, 2)}}, MirrorStored)
	r.wantPositions(7, 2)
	r.mirror(copyOf(offset(0, 3)), MirrorStored)
	r.wantPositions(3, 2)
}

func TestMirroredOffsetsExpireOnlyWithTheSource(t *testing.T) {
	r := newRig(t)
	r.mirror(copyOf(offset(0, 7), offset(1, 8), offset(2, 9)), MirrorStored)
	for range 8 {
		r.pass(mirrorRenewal)
		r.mirror(MirrorCommit{Group: "g", Offsets: []Offset{offset(0, 7)}, CompareOnly: true}, MirrorStored)
		r.mirror(MirrorCommit{Group: "g", Offsets: []Offset{offset(0, 7)}, Defaults: []Offset{offset(1, 1)}}, MirrorStored)
		r.do(func(l *Leader) { l.Expire(func(Key) bool { return false }) })
		r.replicate()
	}
	r.wantPositions(7, 8)
}

func TestMirroredOffsetsExpireOnlyWhileTheSourceIsFollowed(t *testing.T) {
	r := newRig(t)
	expireAfter := func(wait, lag time.Duration, mirrored bool) {
		r.pass(wait)
		r.do(func(l *Leader) {
			l.KeepCopies(func(Key) (time.Duration, bool) { return l.timestamp() - lag, mirrored })
			l.Expire(func(Key) bool { return false })
		})
		r.replicate()
		r.failover()
	}
	for _, promoted := range []bool{false, true} {
		r.mirror(copyOf(offset(0, 7)), MirrorStored)
		expireAfter(2*OffsetRetention, 2*OffsetRetention, true)
		expireAfter(OffsetRetention-time.Hour, 0, !promoted)
		r.wantPositions(7)
		expireAfter(2*time.Hour, 0, !promoted)
		r.wantPositions()
	}
}

func TestMirrorCommitNeverEntersALocalGroup(t *testing.T) {
	for name, use := range map[string]func(*rig){
		"commit": func(r *rig) { r.want(r.commit(from("", -1), offset(0, 7)), nil); r.failover() },
		"commit in flight": func(r *rig) {
			r.do(func(l *Leader) { l.Commit(alice, from("", -1), []Offset{offset(0, 7)}, func(error) {}) })
		},
		"unlogged join":   func(r *rig) { r.join("") },
		"expired members": func(r *rig) { r.stabilize(instance(""), instance("")); r.pass(2 * session); r.pass(2 * rebalance) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.logOlderCopy(offset(0, 7))
			use(r)
			r.mirror(copyOf(offset(0, 5)), MirrorLocal)
			r.wantPositions(7)
		})
	}
}

func TestMirrorCommitLimits(t *testing.T) {
	r, large, text := newRig(t), copyOf(), strings.Repeat("m", maxMetadataBytes)
	r.mirror(MirrorCommit{Group: "\xff", Offsets: []Offset{offset(0, 1)}}, MirrorInvalid)
	for id := range uint32(maxStateBytes / maxMetadataBytes) {
		large.Offsets = append(large.Offsets, Offset{Key: offset(id, 0).Key, Metadata: text})
	}
	r.mirror(large, MirrorFull)
	r.wantPositions()
}

func TestMirrorCommitEncoding(t *testing.T) {
	want := []MirrorCommit{{"a", []Offset{offset(0, 1)}, []Offset{offset(1, 2)}, true, false}, {Group: "b"}}
	data := want[1].Append(want[0].Append(nil))
	if got, err := DecodeMirrorCommits(data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v", got, err)
	}
	if _, err := DecodeMirrorCommits(data[:len(data)-1]); err == nil {
		t.Error("a truncated commit was accepted")
	}
}

func TestOnlyCopiesAreRaisedToTheLogStart(t *testing.T) {
	r, starts := newRig(t), MirrorCommit{Offsets: []Offset{offset(0, 5), offset(1, 5), offset(3, 5)}, LogStarts: true}
	r.mirror(copyOf(offset(0, 3), offset(1, 8), offset(2, 1)), MirrorStored)
	decoded, err := DecodeMirrorCommits(starts.Append(nil))
	r.want(err, nil)
	r.mirror(decoded[0], MirrorStored)
	r.failover()
	r.wantPositions(5, 8, 1)

	r.want(r.commit(from("", -1), offset(0, 2)), nil)
	r.mirror(starts, MirrorStored)
	r.wantPositions(2, 8, 1)
}

// logOlderCopy logs the record with which releases before 0.4.0 stored the offsets of a source.
func (r *rig) logOlderCopy(offsets ...Offset) {
	r.do(func(l *Leader) {
		c := copyOf(offsets...)
		l.logCopies(c, recordMirrorCommit, l.dueOffsets(c), MirrorStored, func(MirrorOutcome) {})
	})
	r.replicate()
}
