package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A group has committed offset 8 in a partition that then ended at 10.
func TestOffsetsOfARound(t *testing.T) {
	p := source.Partition{Topic: "t"}
	group := &sourceGroup{offsets: map[source.Partition]sourceOffset{p: {next: 8}, {Topic: "t", ID: 1}: {}, {Topic: "other"}: {}}}
	for name, c := range map[string]struct {
		state  wire.MirrorState
		report *progress
		noEnd  bool
		want   string
	}{
		"passed":                {wire.MirrorMirroring, &progress{End: 10, Synced: 1, Verified: true}, false, "store 8"},
		"only past the offset":  {wire.MirrorMirroring, &progress{End: 9, Synced: 1, Verified: true}, false, "up to offset 9 of 10"},
		"possibly truncated":    {wire.MirrorMirroring, &progress{End: 10, Synced: 1}, false, "not being copied"},
		"later leader":          {wire.MirrorMirroring, &progress{End: 10, Synced: 1, Verified: true, Epoch: 1}, false, "new leader"},
		"unknown end":           {wire.MirrorMirroring, &progress{End: 10, Synced: 1, Verified: true}, true, "is unknown"},
		"unknown progress":      {wire.MirrorMirroring, nil, false, "no reachable primary"},
		"first copy":            {wire.MirrorMirroring, &progress{End: 5, Verified: true}, false, "store 5"},
		"first copy, recreated": {wire.MirrorMirroring, &progress{End: 5, Verified: true}, true, "nothing"},
		"promoting":             {wire.MirrorPromoting, &progress{End: 5, Verified: true}, false, "up to offset 5 of 10"},
		"stopped":               {wire.MirrorStopped, &progress{End: 5, Synced: 1}, true, "default 5"},
		"promoted":              {wire.MirrorPromoted, &progress{End: 5, Synced: 1}, false, "nothing"},
	} {
		topic := &metadata.Topic{Partitions: []metadata.Partition{{Mirrored: true}}, Mirror: &metadata.TopicMirror{State: c.state}}
		topic.Kafka.Name = p.Topic
		r, reports := &offsetRound{topics: []*metadata.Topic{topic}}, map[source.Partition]progress{}
		if !c.noEnd {
			r.ends = map[source.Partition]sourceEnd{p: {at: 10}}
		}
		if c.report != nil {
			c.report.Partition = p
			reports[p] = *c.report
		}
		targets, err := r.targets(func(string) *metadata.Topic { return topic }, reports)
		got := "nothing"
		switch commit, _ := targets.commit("g", group); {
		case err != nil:
			got = err.Error()
		case len(commit.Offsets) == 1:
			got = fmt.Sprint("store ", commit.Offsets[0].Offset)
		case len(commit.Defaults) == 1:
			got = fmt.Sprint("default ", commit.Defaults[0].Offset)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestARoundRepeatsOnlyEqualOffsets(t *testing.T) {
	p := source.Partition{Topic: "t"}
	round := func(kafka, elsewhere int64, iggy store.ConsumerOffset) *offsetRound {
		return &offsetRound{
			groups:    sourceGroups{"g": {offsets: map[source.Partition]sourceOffset{p: {next: kafka}, {Topic: "other"}: {next: elsewhere}}}},
			consumers: map[source.Partition][]store.ConsumerOffset{p: {iggy}}, ends: map[source.Partition]sourceEnd{p: {}},
		}
	}
	earlier := round(1, 1, store.ConsumerOffset{Offset: 1, Members: 2})
	for r, want := range map[*offsetRound]bool{
		round(1, 2, store.ConsumerOffset{Offset: 1}): true,
		round(2, 1, store.ConsumerOffset{Offset: 1}): false,
		round(1, 1, store.ConsumerOffset{Offset: 2}): false,
	} {
		if r.repeats(earlier) != want || r.repeats(new(offsetRound)) {
			t.Errorf("%v and %v: want %v", r.groups["g"].offsets, r.consumers, want)
		}
	}
}

func TestIggyOffsetsAreClamped(t *testing.T) {
	m := &metadata.Mirror{MirrorSettings: wire.MirrorSettings{Groups: "7"}}
	for _, c := range []struct {
		kind              wire.ConsumerKind
		offset, end, want uint64
	}{
		{wire.ConsumerSingle, 3, 5, 3},
		{wire.ConsumerSingle, 5, 5, 4},
		{wire.ConsumerSingle, 5, 0, wire.OffsetBeforeFirst},
		{wire.ConsumerSingle, wire.OffsetBeforeFirst, 5, wire.OffsetBeforeFirst},
		{wire.ConsumerExternalGroup, 99, 5, 99},
	} {
		all := []store.ConsumerOffset{{Kind: c.kind, Key: 7, Stored: true, Offset: c.offset}, {Key: 8, Stored: true}, {Name: "7", Members: 1}}
		if got := (offsetTarget{end: int64(c.end)}).consumerOffsets(m, all); len(got) != 1 || got[0].Offset != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestHandoverChecksAreLimited(t *testing.T) {
	var table handovers
	now := time.Now()
	want := func(group string, free, check bool) {
		t.Helper()
		if f, c := table.begin(handoverKey{group: group}, now); f != free || c != check {
			t.Fatalf("group %s: free %v, check %v", group, f, c)
		}
	}
	for _, c := range []struct {
		reason   error
		problems int
	}{{errSourceMembers, 0}, {errOffsetsDiffer, 1}, {nil, 0}} {
		for range 3 {
			now = now.Add(handoverPatience / 2)
			want("g", false, true)
			want("g", false, false)
			table.end(handoverKey{group: "g"}, c.reason, now)
			want("g", c.reason == nil, false)
		}
		if got := table.problems(now); len(got) != c.problems || len(table.problems(now.Add(2*handoverPatience))) > 0 {
			t.Errorf("%v: problems %q", c.reason, got)
		}
	}
	now = now.Add(2 * handoverPatience)
	for i := range maxHandoverChecks + 1 {
		want(fmt.Sprint(i), false, i < maxHandoverChecks)
	}
	if table.groups[handoverKey{group: "g"}] != nil {
		t.Error("an abandoned group is remembered")
	}
}
