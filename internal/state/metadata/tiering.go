package metadata

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// The settings of a [KafkaTopic] that configure tiered storage.
const (
	KafkaRemoteStorage         = "remote.storage.enable"
	KafkaLocalRetentionMs      = "local.retention.ms"
	KafkaLocalRetentionBytes   = "local.retention.bytes"
	KafkaRemoteCopyDisable     = "remote.log.copy.disable"
	KafkaRemoteDeleteOnDisable = "remote.log.delete.on.disable"
)

// A tiered topic seals its segments at this size and age, unless the user has chosen others.
const (
	tieredSegmentSize = 128 << 20
	TieredSegmentAge  = 24 * 3600 * 1_000_000 // µs
)

// MaxUploadBacklog is how many bytes a partition that offloads may have to upload before a restore or a mirror waits for it.
const MaxUploadBacklog = 1 << 30

// totalLimit is the value of a local limit that follows the total one.
const totalLimit = -2

// Tiering is the policy of a topic's tiered storage.
type Tiering struct {
	Enabled bool
	// CopyDisabled keeps the uploaded segments, but uploads and offloads no more.
	CopyDisabled bool
	// LocalAge, in µs, and LocalBytes limit what each partition keeps on disk of its uploaded segments; math.MaxUint64 = no limit.
	LocalAge, LocalBytes uint64
}

// Uploads reports whether sealed segments are copied to the store.
func (t Tiering) Uploads() bool { return t.Enabled && !t.CopyDisabled }

// Offloads reports whether uploads free disk space.
func (t Tiering) Offloads() bool {
	return t.Uploads() && min(t.LocalAge, t.LocalBytes) < math.MaxUint64
}

// Tiered reports whether the topic uses tiered storage. It does not allocate.
func (t *Topic) Tiered() bool { return t.Kafka.isTrue(KafkaRemoteStorage) }

// Tiering returns the topic's policy.
func (t *Topic) Tiering() Tiering {
	policy := Tiering{Enabled: t.Tiered(), LocalAge: math.MaxUint64, LocalBytes: math.MaxUint64}
	if policy.Enabled {
		policy.CopyDisabled = t.Kafka.isTrue(KafkaRemoteCopyDisable)
		policy.LocalAge, _ = t.Kafka.localLimit(KafkaLocalRetentionMs, 1000)
		policy.LocalBytes, _ = t.Kafka.localLimit(KafkaLocalRetentionBytes, 1)
	}
	return policy
}

// TieredSealSize returns the size at which primaries seal segments because the topic is tiered; 0 = they do not.
func (t *Topic) TieredSealSize() uint64 {
	_, chosen := t.Explicit.Get(wire.OptSegmentSize)
	_, changed := t.Kafka.Settings.Get(KafkaSegmentBytes)
	if chosen || changed || !t.Tiered() || t.Config.SegmentSize <= tieredSegmentSize {
		return 0
	}
	return tieredSegmentSize
}

// WithoutTiering returns a copy of the topic without the settings of tiered storage.
func (t *Topic) WithoutTiering() *Topic {
	next := *t
	next.Kafka.Settings = slices.DeleteFunc(t.Kafka.Settings.Clone(), func(o wire.Option) bool { return IsTieringSetting(o.Key) })
	return &next
}

// IsTieringSetting reports whether a topic option configures tiered storage.
func IsTieringSetting(key string) bool {
	return (strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.")) && IsSetting(key)
}

// isTrue reads a boolean setting, which Kafka's clients store in any case.
func (k *KafkaTopic) isTrue(key string) bool {
	value, _ := k.Settings.Get(key)
	return bytes.EqualFold(value.Data, []byte("true"))
}

// localLimit returns a limit multiplied by a unit. It is math.MaxUint64 if there is none, or if it is not set apart from the total limit.
func (k *KafkaTopic) localLimit(key string, unit int64) (limit uint64, set bool) {
	n, err := strconv.ParseInt(strings.TrimSpace(k.settingOrDefault(key)), 10, 64)
	if err != nil || n < 0 || n >= math.MaxInt64/unit {
		return math.MaxUint64, err == nil && n != totalLimit
	}
	return uint64(n * unit), true
}

// CheckTiering refuses a topic whose tiering settings contradict its others, or a change that would delete offloaded messages
// unasked. before is nil for a new topic. The error is a [*StatusError] whose cause is an [*OptionError] with a reason.
func CheckTiering(before, after *Topic) error {
	switch {
	case !after.Tiered():
		return checkDisabling(before, after)
	case after.Kafka.Compacted():
		return refuseSetting(KafkaRemoteStorage, "%s cannot be true while %s includes compact", KafkaRemoteStorage, KafkaCleanupPolicy)
	}
	return cmp.Or(
		after.Kafka.checkLocalLimit(KafkaLocalRetentionMs, 1000, "retention.ms (message_expiry)", after.Config.MessageExpiry),
		after.Kafka.checkLocalLimit(KafkaLocalRetentionBytes, 1, KafkaRetentionBytes, after.Kafka.PartitionSizeLimit()),
	)
}

func checkDisabling(before, after *Topic) error {
	if before == nil || !before.Tiered() || after.Kafka.isTrue(KafkaRemoteDeleteOnDisable) {
		return nil
	}
	return refuseSetting(KafkaRemoteStorage, "turning %s off deletes the offloaded messages: set %s=true to confirm, or %s=true to keep them",
		KafkaRemoteStorage, KafkaRemoteDeleteOnDisable, KafkaRemoteCopyDisable)
}

func (k *KafkaTopic) checkLocalLimit(key string, unit int64, totalName string, total uint64) error {
	switch local, set := k.localLimit(key, unit); {
	case !set, min(local, math.MaxInt64)/uint64(unit) == min(total, math.MaxInt64)/uint64(unit):
	case local > total:
		return refuseSetting(key, "%s must not exceed %s, which is %d", key, totalName, total/uint64(unit))
	case k.isTrue(KafkaRemoteCopyDisable):
		return refuseSetting(key, "%s must be -2 or equal %s while %s is true", key, totalName, KafkaRemoteCopyDisable)
	}
	return nil
}

func refuseSetting(key, format string, args ...any) error {
	return &StatusError{Code: wire.ErrInvalidOptionValue, Cause: &OptionError{Key: key, Reason: fmt.Sprintf(format, args...)}}
}

// checkStore refuses a tiered topic until all nodes have been found to share an object store.
func (c *Catalog) checkStore(t *Topic) error {
	switch {
	case !t.Tiered():
	case !c.Supports(v11TieredStorage):
		return refuseOption(wire.ErrFeatureUnavailable, KafkaRemoteStorage)
	case c.objectStore.ID == 0:
		return refuseSetting(KafkaRemoteStorage, "the cluster has no object store: set tiered.location on every node")
	}
	return nil
}

// checkTiering runs when an entry is applied, since two changes that are each valid may conflict. The store is checked only here,
// because none is adopted for a request that is denied or names no stream.
func (c *Catalog) checkTiering(before, after *Topic) error {
	return cmp.Or(CheckTiering(before, after), c.checkStore(after))
}
