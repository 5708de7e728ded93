package wire

// The topic options of tiered storage. They have Kafka's names and values. Whippet servers only.
const (
	// OptRemoteStorage is "true" if sealed segments are uploaded to the object store.
	OptRemoteStorage = "remote.storage.enable"
	// OptLocalRetentionMs and OptLocalRetentionBytes limit what each partition keeps on local disks after the upload. The default, "-2",
	// is the topic's total limit.
	OptLocalRetentionMs    = "local.retention.ms"
	OptLocalRetentionBytes = "local.retention.bytes"
)

// ObjectStoreStatus describes the object store of tiered topics, as the metadata leader sees it.
type ObjectStoreStatus struct {
	// Location is a directory or an S3 URL; empty = none is configured.
	Location string
	// Error is why tiering was last refused or, once a topic is tiered, why the last claim or garbage collection failed.
	Error string
	// ForeignClaims counts the claims of copies of this cluster. No object is deleted while there is one.
	ForeignClaims uint64
	// MissingObjects counts the objects that are known to be missing, corrupt or archived.
	MissingObjects uint64
	// LastCollection is in microseconds since 1970; 0 = none since the leader's election.
	LastCollection uint64
}

// UnreferencedObjects counts the objects under a cluster's prefix that none of its partitions lists. Garbage collection may delete them.
type UnreferencedObjects struct {
	Objects, Bytes uint64
	// Partitions is the number of partitions to which they belong, or belonged.
	Partitions uint64
}

// TierUsage describes the data of a tiered partition on its primary, or the sum over a topic's partitions.
type TierUsage struct {
	// A segment counts in both LocalBytes and RemoteBytes from its upload until its local deletion.
	LocalBytes, RemoteBytes uint64
	Objects                 uint64
	// PendingBytes is the size of the sealed segments that await upload, and PendingAge the longest wait in microseconds.
	PendingBytes, PendingAge uint64
}

// Add adds a partition to a topic's sum.
func (u *TierUsage) Add(p TierUsage) {
	u.LocalBytes += p.LocalBytes
	u.RemoteBytes += p.RemoteBytes
	u.Objects += p.Objects
	u.PendingBytes += p.PendingBytes
	u.PendingAge = max(u.PendingAge, p.PendingAge)
}

// TieredTopic describes where a topic's data is stored.
type TieredTopic struct {
	StreamID, TopicID        uint32
	Stream, Topic, KafkaName string
	// Enabled is the value of [OptRemoteStorage].
	Enabled bool
	// Paused is true while remote.log.copy.disable stops uploads. Nothing counts as pending then.
	Paused bool
	// Unavailable counts the partitions without a reachable primary. The sum omits them.
	PartitionsCount, Unavailable uint32
	TierUsage
	// Error is the first among the partitions.
	Error string
	// Partitions is empty in a list of topics.
	Partitions []TieredPartition
}

// TieredPartition describes where a partition's data is stored.
type TieredPartition struct {
	ID uint32
	// Known is false if no primary is reachable. The following fields are then zero.
	Known bool
	// The object store has the offsets from Start to UploadedEnd, and the local log those from LocalStart to End. Both ends are exclusive.
	Start, LocalStart, UploadedEnd, End uint64
	TierUsage
	// Error is why uploads do not progress. Only a user with the permission read_servers gets the cause.
	Error string
}

// TierVerification is the result of verifying some of a partition's objects.
type TierVerification struct {
	Objects, Bytes uint64
	Problems       []ObjectProblem
	// More is true if there are further objects, which begin at the offset Next.
	More bool
	Next uint64
}

// ObjectProblem describes a missing, corrupt or archived object.
type ObjectProblem struct {
	// Object is its path or URL.
	Object string
	// Start and End are its offsets; End is exclusive.
	Start, End uint64
	Cause      string
	// Local means that the messages are still on local disks. The primary uploads them again, unless uploads are paused.
	Local bool
}
