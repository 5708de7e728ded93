package mirror

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// exceededLimit is a copied size limit that would delete records which the source still has, once its topic is promoted.
type exceededLimit struct {
	name        string // metadata.KafkaRetentionBytes or wire.OptMaxTopicSize
	limit, size uint64 // the size is wire.Unlimited if a partition has not reported it
}

func exceededLimits(m *metadata.Mirror, t *metadata.Topic, reports map[source.Partition]progress) (exceeded []exceededLimit) {
	if m.LimitsSize(t) {
		return nil
	}
	var largest, total uint64
	for _, p := range mirroredPartitions(t) {
		spared := reports[p].Spared
		if spared == nil {
			largest, total = wire.Unlimited, wire.Unlimited
			break
		}
		largest, total = max(largest, spared.Bytes), total+spared.Bytes
	}
	limits := t.Retention()
	for _, l := range []exceededLimit{
		{metadata.KafkaRetentionBytes, limits.PartitionSize, largest}, {wire.OptMaxTopicSize, limits.TopicSize, total},
	} {
		if l.size > l.limit {
			exceeded = append(exceeded, l)
		}
	}
	return exceeded
}

// sufficient returns a limit in whole MiB that leaves a quarter of the size for new records.
func (l exceededLimit) sufficient() uint64 {
	if l.size == wire.Unlimited {
		return wire.Unlimited
	}
	return ((l.size+l.size/4)>>20 + 1) << 20
}

// reason suggests no finite override, since that would also apply to the mirror's larger and unlimited topics.
func (l exceededLimit) reason(m *metadata.Mirror) string {
	lift := fmt.Sprintf("lift all size limits with `whippet mirror update %s --set retention.bytes=-1`", m.Name)
	if l.size == wire.Unlimited {
		return fmt.Sprintf("a node has not reported its size, so %s may delete records: wait until all nodes are up and upgraded, or %s",
			l.name, lift)
	}
	return fmt.Sprintf("%s=%d would delete records that the source still has, because they take %s here: set %s=%d at the source, or %s",
		l.name, l.limit, units.Size(l.size), l.name, l.sufficient(), lift)
}

// raiseLimits gives a topic sufficient limits, and returns a note for the operator.
func (s *topicSync) raiseLimits(ctx context.Context, t *metadata.Topic, exceeded []exceededLimit) (note string, err error) {
	configs, options, changes := map[string]string{}, wire.Options{}, []string{}
	for _, l := range exceeded {
		if l.name == wire.OptMaxTopicSize {
			options = options.Set(l.name, wire.Uint64Value(l.sufficient()))
		} else {
			configs[l.name] = strconv.FormatInt(int64(l.sufficient()), 10) // wire.Unlimited is -1
		}
		changes = append(changes, fmt.Sprintf("%s from %s to %s", l.name, units.Size(l.limit), units.SizeLimit(l.sufficient())))
	}
	op, err := s.configCluster(t).Alter(t, topicconfig.Overrides(configs), false)
	if err != nil {
		return "", err
	}
	op.Set, op.KafkaTarget, op.Before = append(op.Set, options...), targetOf(t), t.ConfigDigest()
	return "the failover raised " + strings.Join(changes, " and ") + ", so that no record is deleted", s.configure(ctx, t, &op)
}

// lacksOldest describes the records that a copy has deleted and its source has not, unless that may be intended: by the mirror's own
// limits, or by a user.
func lacksOldest(m *metadata.Mirror, t *metadata.Topic, start, sourceStart uint64) string {
	if start <= sourceStart || !t.ReadOnly() || t.Mirror.Trimmed || m.LimitsAge(t) || m.LimitsSize(t) {
		return ""
	}
	return fmt.Sprintf("starts at offset %d, and at %d in the source: if the earlier records are needed, %s", start, sourceStart, copyAgain)
}

// copyAgain is the remedy for an incomplete copy.
const copyAgain = "delete the local topic to copy it again, which also deletes the offsets that groups have committed here"

// NoteTrim records that a user has deleted records of a topic, as Kafka Streams does in its repartition topics. Otherwise a copy that
// starts after its source would block the promotion. A failure is only logged, since the trim may be the remedy for a full disk.
func (s *Service) NoteTrim(ctx context.Context, t *metadata.Topic) {
	if !t.ReadOnly() {
		return
	}
	if err := s.changeTopics(ctx, []*metadata.Topic{t}, func(_ *metadata.Topic, m *metadata.TopicMirror) { m.Trimmed = true }); err != nil {
		s.Logger.Warn("cannot record the trim of a mirror topic", "topic", t.Kafka.Name, "error", explainError(err))
	}
}

// expiryNote announces the expired records that a promotion would delete. They are no blocker: the source may delete them at any time.
func expiryNote(m *metadata.Mirror, t *metadata.Topic, reports map[source.Partition]progress) string {
	for _, p := range mirroredPartitions(t) {
		if spared := reports[p].Spared; spared != nil && spared.Expired && !m.LimitsAge(t) {
			return "records older than retention.ms, which the source has not deleted yet, expire once the topic is promoted"
		}
	}
	return ""
}
