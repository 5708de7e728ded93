package mirror

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// stopReason is an error that stops a topic. Any other error is retried.
type stopReason string

func (r stopReason) Error() string { return string(r) }

func stopf(format string, args ...any) error { return stopReason(fmt.Sprintf(format, args...)) }

func truncated(at int64, end uint64) error {
	return stopf("the source's log was truncated at or before offset %d, and this copy ends at %d", at, end)
}

// badBounds is the error for a log start and a high watermark that contradict each other or the rest of a response.
func badBounds(start, end int64, next uint64) error {
	return fmt.Errorf("the source reports a log from offset %d to %d, and this copy ends at %d", start, end, next)
}

func missedTombstone(offset uint64, why string) error {
	return stopf("a tombstone may have been missed: the source has removed records after offset %d, and %s; "+
		"resume with --accept-gaps to continue", offset, why)
}

// checkTopic fails unless the source's metadata shows the topic that is being copied. One broker's metadata may be stale, so a missing or
// recreated topic is left to the supervisor, which confirms it before it stops the copy.
func checkTopic(m *metadata.TopicMirror, found *kmsg.MetadataResponseTopic) error {
	switch {
	case found == nil:
		return source.ErrOmitted
	case found.ErrorCode != 0:
		return kerr.ErrorForCode(found.ErrorCode)
	case m.SourceID != [16]byte{} && found.TopicID != m.SourceID:
		return kerr.InconsistentTopicID
	}
	return nil
}

// isRecreated reports whether a result of checkTopic shows another topic of the same name.
func isRecreated(err error) bool { return errors.Is(err, kerr.InconsistentTopicID) }

// checkLeader fails unless a leader can have written the copy's last record, or is newer.
func checkLeader(m *metadata.TopicMirror, local store.MirrorPosition, found *kmsg.MetadataResponseTopicPartition) error {
	switch {
	case found == nil:
		return kerr.UnknownTopicOrPartition
	case found.Leader < 0:
		return kerr.LeaderNotAvailable
	case found.LeaderEpoch < 0 || found.LeaderEpoch >= local.Epoch:
		return nil
	case m.SourceID == [16]byte{}:
		return stopf("the topic was recreated at the source: its leader epoch has fallen from %d to %d", local.Epoch, found.LeaderEpoch)
	}
	return fmt.Errorf("the source names a leader of epoch %d, and the copy has records of epoch %d", found.LeaderEpoch, local.Epoch)
}

// checkContinuation fails if the source's log lacks part of the copy. end is its high watermark, and epochEnd where it says that the epoch
// of the copy's last record ends.
func checkContinuation(local store.MirrorPosition, end, epochEnd source.Offset) error {
	switch known := local.Epoch >= 0 && epochEnd.At >= 0; {
	case known && uint64(epochEnd.At) < local.End:
		return truncated(epochEnd.At, local.End)
	case known && epochEnd.Epoch < local.Epoch: // the log has never had that epoch
		return truncated(int64(local.End)-1, local.End)
	case known && uint64(end.At) < local.End: // a new leader has the records, and has yet to learn that they are committed
		return fmt.Errorf("the source's high watermark is %d, and this copy ends at %d", end.At, local.End)
	case uint64(end.At) < local.End:
		return truncated(end.At, local.End)
	}
	return nil
}

// checkTombstones decides about offsets that the source no longer has, given how far the copy lags. A tombstone that was written since then
// stays at the source for delete.retention.ms. If the copy missed one, it would keep the deleted key forever.
func checkTombstones(t *metadata.Topic, lag time.Duration, offset uint64) error {
	if retention := t.Kafka.Compaction().DeleteRetention; uint64(lag.Microseconds()) > retention {
		return missedTombstone(offset,
			fmt.Sprintf("the copy is %v behind, which is more than delete.retention.ms (%d)", lag.Round(time.Millisecond), retention/1000))
	}
	return nil
}

// followsLogStart reports whether a mirror deletes the records that its source has deleted.
func followsLogStart(m *metadata.Mirror) bool {
	_, byAge := m.Configs["retention.ms"]
	_, bySize := m.Configs["retention.bytes"]
	policy, ownPolicy := m.Configs[metadata.KafkaCleanupPolicy]
	return !byAge && !bySize && (!ownPolicy || strings.Contains(policy, "delete"))
}

// age returns the time since a timestamp of any node, in µs. If it is in the future, one of the clocks was wrong by at least that much.
func age(now, then uint64) time.Duration { return (time.Duration(now-then) * time.Microsecond).Abs() }
