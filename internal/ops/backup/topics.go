package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// TopicSummary describes a topic of a backup.
type TopicSummary struct {
	Name          string // for Kafka clients
	Stream, Topic string
	Partitions    int
	Messages      uint64
	Bytes         int64
}

// Topics returns the topics of a backup, sorted by name.
func (v *Vault) Topics(ctx context.Context, m *Manifest) ([]TopicSummary, error) {
	cat, err := v.catalog(ctx, m)
	if err != nil {
		return nil, err
	}
	partitions := m.partitionsByTopic()
	var list []TopicSummary
	for t := range cat.Topics() {
		list = append(list, summarizeTopic(cat, t, partitions[topicKey{t.Stream, t.ID}]))
	}
	slices.SortFunc(list, func(a, b TopicSummary) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}

type topicKey struct{ stream, topic uint32 }

func (m *Manifest) partitionsByTopic() map[topicKey][]Partition {
	byTopic := map[topicKey][]Partition{}
	for _, p := range m.Partitions {
		key := topicKey{p.Stream, p.Topic}
		byTopic[key] = append(byTopic[key], p)
	}
	return byTopic
}

func summarizeTopic(cat *metadata.Catalog, t *metadata.Topic, partitions []Partition) TopicSummary {
	s := TopicSummary{Name: kafkaName(cat, t), Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, Partitions: len(t.Partitions)}
	for i := range partitions {
		s.Messages += partitions[i].messages()
		s.Bytes += partitions[i].bytesFrom(0)
	}
	return s
}

// kafkaName also names the topics of a release that had no Kafka names.
func kafkaName(cat *metadata.Catalog, t *metadata.Topic) string {
	return cmp.Or(t.Kafka.Name, metadata.NaturalKafkaName(cat.StreamByID(t.Stream).Name, t.Name))
}

// findTopic finds a topic by its Kafka name, or as STREAM/TOPIC. The result is nil if there is none.
func findTopic(cat *metadata.Catalog, name string) *metadata.Topic {
	for t := range cat.Topics() {
		if kafkaName(cat, t) == name || cat.StreamByID(t.Stream).Name+"/"+t.Name == name {
			return t
		}
	}
	return nil
}

// topicSource is a topic in a backup.
type topicSource struct {
	manifest *Manifest
	catalog  *metadata.Catalog
	topic    *metadata.Topic
}

// ErrNoTopic means that no backup has the requested topic.
var ErrNoTopic = errors.New("topic not found")

// topicIn finds a topic in one backup. An unfinished restore or import is no copy of a topic.
func (v *Vault) topicIn(ctx context.Context, id, name string) (*topicSource, error) {
	m, err := v.Find(ctx, id)
	if err != nil {
		return nil, err
	}
	cat, err := v.catalog(ctx, m)
	if err != nil {
		return nil, err
	}
	switch t := findTopic(cat, name); {
	case t == nil:
		return nil, fmt.Errorf("%w: backup %s does not have %s", ErrNoTopic, id, name)
	case t.ImportPending():
		return nil, fmt.Errorf("%w: backup %s has only an unfinished restore or import of %s", ErrNoTopic, id, name)
	default:
		return &topicSource{m, cat, t}, nil
	}
}

// newestTopic searches the backups, newest first, for a topic that accept approves. It stops at one that it cannot read, which may have it.
func (v *Vault) newestTopic(ctx context.Context, name string, accept func(*topicSource) bool) (*topicSource, error) {
	index, err := v.index(ctx)
	if err != nil {
		return nil, err
	}
	if len(index.listed) == 0 {
		return nil, fmt.Errorf("%s: %w", v.Store, ErrNone)
	}
	for _, id := range slices.Backward(index.listed) {
		switch source, err := v.topicIn(ctx, id, name); {
		case errors.Is(err, ErrNoTopic), errors.Is(err, ErrNone):
		case err != nil:
			return nil, fmt.Errorf("backup %s cannot be searched, so fix that or name an earlier one: %w", id, err)
		case accept(source):
			return source, nil
		}
	}
	return nil, fmt.Errorf("%w: no backup in %s has a complete copy of %s", ErrNoTopic, v.Store, name)
}

// isOf reports whether s is a backup of t, which may be nil.
func (s *topicSource) isOf(t *metadata.Topic) bool {
	return t != nil && s.topic.CreatedAt == t.CreatedAt
}

// String describes the source for a choice between two.
func (s *topicSource) String() string {
	t := summarizeTopic(s.catalog, s.topic, s.manifest.partitionsByTopic()[topicKey{s.topic.Stream, s.topic.ID}])
	return fmt.Sprintf("backup %s (partitions: %d, records: %d)", s.manifest.ID, t.Partitions, t.Messages)
}

// mark returns the value of [metadata.OptImportPending] for a topic that is restored from s.
func (s *topicSource) mark() string {
	return fmt.Sprintf("%s%d/%d/%s", metadata.RestoreMarkPrefix, s.topic.Stream, s.topic.ID, s.manifest.ID)
}

// PendingRestore returns the backup from which a topic with these derived options is being restored.
func PendingRestore(derived wire.Options) (id string, pending bool) {
	rest, pending := strings.CutPrefix(markOfTopic(derived), metadata.RestoreMarkPrefix)
	return rest[strings.LastIndex(rest, "/")+1:], pending
}

func markOfTopic(derived wire.Options) string {
	mark, _ := derived.Get(metadata.OptImportPending)
	return string(mark.Data)
}
