package wire

// MirrorSettings configure a mirror, which copies topics with equal offsets from a source: Kafka or another Whippet cluster.
type MirrorSettings struct {
	// Name has 1 to 64 letters, digits, hyphens and underscores.
	Name string
	// Profile names the file on each node that lists the source's hosts and holds the credentials.
	Profile string
	// Bootstrap has addresses of the source's Kafka listeners, as host:port.
	Bootstrap []string
	// Topics and Groups select what is copied, unless ExcludeTopics or ExcludeGroups matches. Each is an RE2 pattern for a whole name. An
	// empty pattern matches nothing.
	Topics, ExcludeTopics, Groups, ExcludeGroups string
	// Configs replace topic configs of the source.
	Configs map[string]string
	// Rate limits the bytes per second that each node copies; 0 = no limit.
	Rate uint64
	// Forward sends the writes of Kafka producers to the source until the topic is promoted. Otherwise they are refused.
	Forward bool
	// ACLs copies the source's ACLs of topics, groups and transactional ids.
	ACLs bool
}

// MirrorState is the state of a mirror topic.
type MirrorState string

// The states of a mirror topic.
const (
	MirrorMirroring MirrorState = "mirroring" // it is read-only, and follows the source
	MirrorStopped   MirrorState = "stopped"   // it is read-only, and cannot follow the source
	MirrorPromoting MirrorState = "promoting" // writes pause while the last records are copied
	MirrorPromoted  MirrorState = "promoted"  // it is an ordinary topic
)

// MirrorStatus describes a mirror and its progress. Offsets and durations that are unknown are -1.
type MirrorStatus struct {
	Settings MirrorSettings
	// SourceCluster is the source's cluster id.
	SourceCluster string
	Paused        bool
	// Problems lists what is not being copied, and why: an unreachable source, a name that is taken, a refused config.
	Problems []string
	// OffsetSyncAgeMillis is the time since the source had the group offsets that were stored last.
	OffsetSyncAgeMillis int64
	Topics              []MirrorTopic
	Groups              []MirrorGroup
	// Missing lists up to 1000 selected topics of the source that have no copy. They block the promotion of the whole mirror.
	Missing []MirrorMissingTopic
	// Notes lists what may be intended, and blocks nothing, such as selected topics that another mirror has already moved.
	Notes []string `json:",omitempty"`
}

// MirrorMissingTopic is a topic that a mirror selects and has no copy of.
type MirrorMissingTopic struct {
	// Name is its Kafka name.
	Name string
	// Reason says why it cannot be copied; empty = the copy is being created.
	Reason string
}

// MirrorTopic describes a topic of a mirror.
type MirrorTopic struct {
	// Name is its Kafka name.
	Name  string
	State MirrorState
	// Reason says why it is stopped.
	Reason string
	// Synced is the last time at which it had all records of the source, in µs since 1970; 0 = never.
	Synced uint64
	// LagOffsets is the sum of the partitions' lags, and LagMillis the time since Synced, or since the copy began.
	LagOffsets, LagMillis int64
	// Skipped counts offsets that the source deleted before they were copied, and Stranded those that it has accepted since the promotion.
	Skipped, Stranded uint64
	// Blockers lists what prevents its promotion.
	Blockers   []string
	Partitions []MirrorPartition
	// Notes say how its promotion or failover affects its retention.
	Notes []string
}

// MirrorPartition is the progress of a partition.
type MirrorPartition struct {
	ID uint32
	// End is the offset after the last one that was copied, and SourceEnd the source's last known high watermark.
	End, SourceEnd int64
	// Problem says why copying does not advance.
	Problem string
}

// MirrorGroup describes a group or queue of the source that reads a mirror's topics. A group that is no consumer has no Topics.
type MirrorGroup struct {
	Name   string
	Topics []string
	// SourceMembers is its number of members at the source.
	SourceMembers uint32
	// Local is set once it has been used in this cluster, after which only changes at the source are copied.
	Local bool
	// Pending is set until the present metadata leader has copied its offsets once.
	Pending bool
}

// MirrorVerification is the result of comparing a range of a partition's records with the source.
type MirrorVerification struct {
	// From and Next delimit the offsets that were compared. End is where the shorter side ends; continue at Next until it is reached.
	From, Next, End uint64
	// Records is the number of equal records, and Compacted the number that only one side of a compacted topic still has.
	Records, Compacted uint64
	// Difference describes the difference at offset Next; empty = none.
	Difference string
}
