package coordinator

import "testing"

// The group has moved at offset 100.
func TestLocalGroupFollowsOnlyChangesAtTheSource(t *testing.T) {
	idle, running, joined := func(r *rig) { r.pass(2 * recentCommit) }, func(*rig) {}, func(r *rig) { r.join("") }
	for name, c := range map[string]struct {
		local   int64
		then    func(*rig)
		source  Offset
		outcome MirrorOutcome
		want    int64
	}{
		"unchanged":              {110, idle, offset(0, 100), MirrorLocal, 110},
		"rewound here":           {50, idle, offset(0, 100), MirrorLocal, 50},
		"gone back":              {110, running, offset(0, 900), MirrorLocal, 900},
		"only tried out here":    {500, idle, offset(0, 105), MirrorLocal, 105},
		"a late last commit":     {110, running, offset(0, 105), MirrorLocal, 110},
		"members on both sides":  {110, joined, offset(0, 900), MirrorLocalBehind, 110},
		"beyond the end of logs": {110, idle, offset(0, 900).ClampTo(200), MirrorLocal, 110},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.mirror(copyOf(offset(0, 100)), MirrorStored)
			r.want(r.commit(from("", -1), offset(0, c.local)), nil)
			r.failover()
			c.then(r)
			r.mirror(copyOf(c.source), c.outcome)
			if r.wantPositions(c.want); c.outcome == MirrorLocal {
				idle(r)
				r.mirror(copyOf(c.source), MirrorLocal)
				r.wantPositions(c.want)
			}
		})
	}
}

func TestLocalGroupOfAnOlderReleaseIsNeverOverwritten(t *testing.T) {
	r := newRig(t)
	r.logOlderCopy(offset(0, 100))
	r.want(r.commit(from("", -1), offset(0, 50)), nil)
	r.mirror(copyOf(offset(0, 100)), MirrorLocalBehind)
	r.wantPositions(50)
}

func TestCheckpointKeepsTheOffsetsOfTheSource(t *testing.T) {
	s, o := newState(), offset(0, 100)
	_ = s.apply(&logRecord{kind: recordSourceCopied, group: "g", offsets: []Offset{o}})
	_ = s.apply(&logRecord{kind: recordCommit, group: "g", user: alice.User, offsets: []Offset{offset(0, 110)}})
	restored, err := decodeCheckpoint(s.appendCheckpoint(nil))
	if err != nil {
		t.Fatal(err)
	}
	if got := restored.groups["g"].offsets[o.Partition]; got.Offset != 110 || got.source != 101 {
		t.Errorf("restored %+v", got)
	}
}

// The source is at offset 111, and the copy of its log ends at 100.
func TestClampedCopyRemembersTheSourcesOffset(t *testing.T) {
	for name, c := range map[string]struct{ local, source, want int64 }{
		"read on here": {612, 111, 612},
		"rewound here": {50, 111, 50},
		"gone back":    {612, 120, 120},
	} {
		t.Run(name, func(t *testing.T) {
			r, clamped := newRig(t), copyOf(offset(0, 111).ClampTo(100))
			decoded, err := DecodeMirrorCommits(clamped.Append(nil))
			r.want(err, nil)
			r.mirror(copyOf(offset(0, 100)), MirrorStored)
			r.mirror(MirrorCommit{Group: "g", Offsets: decoded[0].Offsets, CompareOnly: true}, MirrorDiffers)
			r.mirror(copyOf(decoded[0].Offsets...), MirrorStored)
			r.failover()
			if r.mirror(MirrorCommit{Group: "g", Defaults: []Offset{offset(0, 111).ClampTo(0)}}, MirrorStored) {
				t.Error("a default has changed the copy")
			}
			r.want(r.commit(from("", -1), offset(0, c.local)), nil)
			r.pass(2 * recentCommit)
			r.mirror(copyOf(offset(0, c.source)), MirrorLocal)
			r.wantPositions(c.want)
		})
	}
}

func TestCheckpointKeepsAClampedCopy(t *testing.T) {
	s, o := newState(), offset(0, 111).ClampTo(100)
	_ = s.apply(&logRecord{kind: recordSourceCopied, group: "g", time: 7, offsets: []Offset{o}})
	restored, err := decodeCheckpoint(s.appendCheckpoint(nil))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := restored.groups["g"].offsets[o.Partition], (Offset{o.Key, 100, -1, o.Metadata, 7, -112}); got != want {
		t.Errorf("restored %+v, want %+v", got, want)
	}
}

func TestHandoverRightAfterAnUpgradeRemembersTheSourcesOffset(t *testing.T) {
	r := newRig(t)
	r.mirror(copyOf(offset(0, 100)), MirrorStored)
	handover := copyOf(offset(0, 100))
	handover.CompareOnly = true
	r.mirror(handover, MirrorStored)
	r.want(r.commit(from("", -1), offset(0, 50)), nil)
	r.mirror(copyOf(offset(0, 100)), MirrorLocal)
	r.wantPositions(50)
}
