package mirror

import (
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// oneTopic is a catalog with at most one topic, in the stream "s".
type oneTopic struct{ topic *metadata.Topic }

func (c oneTopic) KafkaTopic(name string) *metadata.Topic {
	if c.topic == nil || c.topic.Kafka.Name != name {
		return nil
	}
	return c.topic
}

func (oneTopic) RenamedKafkaTopic(string) *metadata.Topic { return nil }

// Move has the mirrors 1 and 3. The latter has promoted "u".
func (oneTopic) Move(source string) metadata.Move {
	return metadata.Move{Source: source, Mirrors: []*metadata.Mirror{{ID: 1}, {ID: 3, Promoted: []string{"u"}}}}
}

func (c oneTopic) MirrorTopics(id uint64) iter.Seq[*metadata.Topic] {
	return func(yield func(*metadata.Topic) bool) {
		if c.topic != nil && c.topic.Mirror != nil && c.topic.Mirror.Mirror == id {
			yield(c.topic)
		}
	}
}

func (c oneTopic) Topic(_, topic wire.Identifier) (*metadata.Stream, *metadata.Topic) {
	name, _ := topic.Text()
	return nil, c.KafkaTopic(name)
}

// copyOfT is a mirror's copy of the topic "t", which has the id 1 and two partitions.
func copyOfT(mirror uint64, state wire.MirrorState) *metadata.Topic {
	return &metadata.Topic{
		Kafka: metadata.KafkaTopic{Name: "t"}, Partitions: make([]metadata.Partition, 2),
		Mirror: &metadata.TopicMirror{Mirror: mirror, SourceID: [16]byte{1}, State: state},
	}
}

func TestPlanTopics(t *testing.T) {
	m := &metadata.Mirror{ID: 1, SourceCluster: "old", MirrorSettings: wire.MirrorSettings{Topics: "t|u"}}
	same, copied := sourceTopic{name: "t", id: [16]byte{1}, partitions: 2}, copyOfT(1, wire.MirrorMirroring)
	ordinary := &metadata.Topic{Kafka: copied.Kafka}
	for name, c := range map[string]struct {
		local  *metadata.Topic
		source sourceTopic
		want   string
	}{
		"new":                {nil, same, "create"},
		"not selected":       {nil, sourceTopic{name: "x", partitions: 1}, ""},
		"being created":      {nil, sourceTopic{name: "t"}, ""},
		"empty Iggy topic":   {nil, sourceTopic{name: "t", native: new(metadata.NativeTopic)}, "create"},
		"unreadable":         {nil, sourceTopic{name: "t", partitions: 1, err: kerr.TopicAuthorizationFailed}, "report"},
		"name taken":         {ordinary, same, "report"},
		"Iggy name taken":    {ordinary, sourceTopic{name: "u", native: &metadata.NativeTopic{Name: "t"}}, "report"},
		"of a sibling":       {copyOfT(3, wire.MirrorMirroring), same, ""},
		"moved":              {copyOfT(3, wire.MirrorPromoted), same, ""},
		"moved, no mirror":   {&metadata.Topic{Kafka: copied.Kafka, PromotedFrom: "old"}, same, ""},
		"moved, recreated":   {&metadata.Topic{Kafka: metadata.KafkaTopic{Name: "u"}}, sourceTopic{name: "u", partitions: 1}, ""},
		"moved, deleted":     {nil, sourceTopic{name: "u", partitions: 1}, "create"},
		"from elsewhere":     {&metadata.Topic{Kafka: copied.Kafka, PromotedFrom: "other"}, same, "report"},
		"of another source":  {copyOfT(2, wire.MirrorMirroring), same, "report"},
		"unchanged":          {copied, same, "follow"},
		"stale partitions":   {copied, sourceTopic{name: "t", id: same.id, partitions: 1}, "follow"},
		"broker without ids": {copied, sourceTopic{name: "t", partitions: 2}, "follow"},
		"renamed":            {copied, sourceTopic{name: "t", id: same.id, native: &metadata.NativeTopic{Name: "u"}}, "follow report"},
		"unavailable":        {copied, sourceTopic{name: "t", err: kerr.LeaderNotAvailable}, "report"},
		"deleted":            {copied, sourceTopic{name: "x"}, "confirm"},
		"recreated":          {copied, sourceTopic{name: "t", id: [16]byte{2}, partitions: 9}, "confirm"},
		"shrunk without ids": {copied, sourceTopic{name: "t", partitions: 1}, "confirm"},
		"stopped":            {copyOfT(1, wire.MirrorStopped), same, ""},
		"promoted, deleted":  {copyOfT(1, wire.MirrorPromoted), sourceTopic{name: "x"}, ""},
	} {
		p := planTopics(oneTopic{c.local}, m, []*sourceTopic{&c.source})
		got := strings.Repeat("create ", len(p.create)) + strings.Repeat("follow ", len(p.follow)) +
			strings.Repeat("confirm ", len(p.missing)) + strings.Repeat("report ", len(p.problems)+len(p.taken))
		if strings.TrimSpace(got) != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyAllBrokersConfirmALoss(t *testing.T) {
	view := func(found sourceTopic) brokerView { return brokerView{topics: map[string]*sourceTopic{"t": &found}} }
	deleted := view(sourceTopic{err: kerr.UnknownTopicOrPartition})
	for name, c := range map[string]struct {
		views           []brokerView
		stops, doubtful bool
	}{
		"no broker":    {},
		"deleted":      {views: []brokerView{deleted, deleted}, stops: true},
		"recreated":    {views: []brokerView{deleted, view(sourceTopic{id: [16]byte{2}})}, stops: true},
		"stale broker": {views: []brokerView{deleted, view(sourceTopic{id: [16]byte{1}})}},
		"unreachable":  {views: []brokerView{deleted, {err: kerr.NetworkException}}, doubtful: true},
		"omitted":      {views: []brokerView{deleted, {}}, doubtful: true},
		"hidden":       {views: []brokerView{view(sourceTopic{err: kerr.TopicAuthorizationFailed})}, doubtful: true},
	} {
		for range 2 {
			if reason, doubt := confirmLoss(copyOfT(1, wire.MirrorMirroring), c.views); (reason != "") != c.stops || (doubt != nil) != c.doubtful {
				t.Errorf("%s: got %q, %v", name, reason, doubt)
			}
			slices.Reverse(c.views)
		}
	}
}
