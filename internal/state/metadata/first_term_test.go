package metadata

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestReplacedPartitionBeginsInAHigherTerm(t *testing.T) {
	stream, name := wire.ID(0), wire.Name("a")
	for event, replace := range map[string]func(*rig, *client){
		"discard": func(r *rig, _ *client) {
			topic := r.topicNamed("a")
			discard := Target{Group: topic.Ref(topic.Partitions[1]), Voters: []uint8{1}, Preferred: 1, Manual: true, Discard: true}
			r.server(OpSetTargets, &SetTargets{[]Target{discard}})
		},
		"recreation": func(r *rig, root *client) {
			root.must(&wire.DeleteTopic{Stream: stream, Topic: name})
			r.checkRestorable()
			root.topic("a", 2)
		},
		"shrinking and growing": func(_ *rig, root *client) {
			root.must(&wire.DeletePartitions{Stream: stream, Topic: name, PartitionsCount: 1})
			root.must(&wire.CreatePartitions{Stream: stream, Topic: name, PartitionsCount: 1})
		},
	} {
		t.Run(event, func(t *testing.T) {
			r, root := elasticRig(t, 3, Config{})
			r.seed()
			root.topic("a", 2)
			for _, version := range []uint16{v11RisingTerms.Version() - 1, v11RisingTerms.Version(), v11RisingTerms.Version()} {
				r.raise(version)
				before := r.topicNamed("a").Partitions[1]
				replace(r, root)
				for _, m := range []*Machine{r.m, r.checkRestorable()} {
					p, _ := m.Catalog().Partition(0, 0, 1)
					rose := p.FirstTerm() >= before.FirstTerm()+minElections
					if p.Created == before.Created || rose != (version == v11RisingTerms.Version()) {
						t.Errorf("version %d: the first term went from %d to %d", version, before.FirstTerm(), p.FirstTerm())
					}
				}
			}
			if term := root.topic("other", 1).Partitions[0].FirstTerm(); term != 0 {
				t.Errorf("another topic begins in term %d", term)
			}
			r.checkReplay()
		})
	}
}

func TestSuccessorOfARenamedTopicBeginsInAHigherTerm(t *testing.T) {
	r, root := elasticRig(t, 3, Config{})
	r.raise(v12RenamedKafkaIDs.Version())
	root.topic("a", 1)
	root.must(&wire.UpdateTopic{Stream: wire.ID(0), Topic: wire.Name("a"), Name: "old"})
	if term := root.topic("a", 1).Partitions[0].FirstTerm(); term < minElections {
		t.Errorf("the successor begins in term %d", term)
	}
}

func TestFirstTermsAreBounded(t *testing.T) {
	const day = 24 * 3600
	c := &change{catalog: *newCatalog(), time: 100 * day * 1_000_000}
	c.catalog.version = v11RisingTerms.Version()
	for _, tc := range []struct {
		p    Partition
		want uint32
	}{
		{Partition{CreatedAt: 2 * c.time}, minElections}, // by a clock that was ahead
		{Partition{CreatedAt: c.time - day*1_000_000, firstTerm: 7}, 7 + minElections + day},
		{Partition{}, maxElections},
		{Partition{firstTerm: maxFirstTerm - 1}, maxFirstTerm},
	} {
		if got := c.termAfter(tc.p); got != tc.want {
			t.Errorf("after %+v: term %d, want %d", tc.p, got, tc.want)
		}
	}
	for i := range maxRetiredNames + 1 {
		c.retirePartitions(&Topic{Kafka: KafkaTopic{Name: fmt.Sprint(i)}}, []Partition{{}})
	}
	if retired := c.catalog.retired; len(retired) != maxRetiredNames || retired[0].name != "1" {
		t.Errorf("%d names are remembered, from %q", len(retired), retired[0].name)
	}
}
