package controller

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func logCopy(node uint8, term, next uint64, lost ...wire.LostOffsets) Copy {
	c := Copy{Node: node, Term: term, Votes: true}
	c.Source, c.Next, c.Lost, c.Entries, c.LostEntries = string('a'+rune(node)), next, lost, next, uint64(len(lost))
	return c
}

func TestBestCopy(t *testing.T) {
	t.Parallel()
	objects := func(next uint64) Copy {
		return Copy{PartitionCopy: wire.PartitionCopy{Source: wire.ObjectsSource, Next: next}, Term: 1}
	}
	for name, c := range map[string]struct{ better, worse Copy }{
		"longer":                  {logCopy(0, 1, 9), logCopy(1, 1, 8)},
		"later term":              {logCopy(0, 2, 5), logCopy(1, 1, 8)},
		"more is intact":          {logCopy(0, 1, 8), logCopy(1, 1, 9, wire.LostOffsets{First: 2, Next: 6})},
		"objects beyond the log":  {objects(9), logCopy(1, 2, 8)},
		"log as long as objects":  {logCopy(0, 1, 8), objects(8)},
		"objects without the gap": {objects(8), logCopy(0, 1, 8, wire.LostOffsets{First: 2, Next: 3})},
	} {
		for _, copies := range [][]Copy{{c.better, c.worse, {}}, {{}, c.worse, c.better}} {
			if got := BestCopy(copies).Source; got != c.better.Source {
				t.Errorf("%s: chose %q", name, got)
			}
		}
	}
}

func TestRecover(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3).seed()
	ref := r.topic("t", 1, 3)
	members := r.group(ref).Members
	last := logCopy(members[0], 5000, 10)
	full := last
	full.MissingBytes = 1
	bare := last
	bare.First, bare.StateLost = 5, true
	for want, copies := range map[string][]Copy{
		"a quorum of the replicas is intact": {last, logCopy(members[1], 1, 9)},
		"objects before it would be deleted": {bare, {PartitionCopy: wire.PartitionCopy{Source: wire.ObjectsSource, Next: 4}}},
		"1 MiB more free disk space":         {full},
		"the object store may have a better": {last, {PartitionCopy: wire.PartitionCopy{Source: wire.ObjectsSource, Problem: "down"}}},
	} {
		report, _ := Recover(r.cat(), r.view, Survey{Group: ref, Copies: copies}, wire.RecoverPartition{})
		if !strings.Contains(report.Refusal, want) {
			t.Errorf("got %+v, want %q", report, want)
		}
	}
	if report, _ := Recover(r.cat(), r.view, Survey{ref, []Copy{last, {Scanning: true}}, 0}, wire.RecoverPartition{}); !report.Scanning {
		t.Errorf("it decided before all copies were read: %+v", report)
	}

	report, cmd := Recover(r.cat(), r.view, Survey{ref, []Copy{last}, 2_950_000_000}, wire.RecoverPartition{})
	if report.Refusal != "" || report.ResumeAt != 4_000_000_000 {
		t.Fatalf("with a committed offset far beyond the copy: %+v", report)
	}
	before, _ := r.group(ref).RaftID(last.Node)
	r.must(cmd, nil)
	p := r.group(ref)
	if after, _ := p.RaftID(last.Node); after == before || len(p.Holders()) != 1 || p.FirstTerm() <= last.Term || !p.Recovery().Pending {
		t.Errorf("after the recovery: %+v", p)
	}
	r.converge()
	if p = r.group(ref); len(p.Members) != 3 || p.Recovery().Pending {
		t.Errorf("after the moves: %+v", p)
	}
}
