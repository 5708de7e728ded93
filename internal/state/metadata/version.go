package metadata

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

// During a rolling upgrade, the older nodes must understand everything that the newer ones write. A node therefore uses a feature only
// after the leader has recorded that all nodes support its version ([OpRaiseVersion]). Until then every node can be rolled back. The
// cluster version never decreases, whichever nodes are down later.
//
// A node that meets an entry that it does not know stops applying entries (replica.ErrUnknownEntry); it never skips one.

// firstVersion is the version of a cluster that has never recorded another.
const firstVersion = 4

// Newest is the highest cluster version that this build supports. It is constant once the package is initialized.
var Newest uint16 = 16

// A Feature is a change that older nodes would misread. Its value is the cluster version that introduces it. An operation names its
// feature in its row of the operations table; other code asks [Catalog.Supports].
type Feature uint16

// The features of each cluster version. A released version never changes: a new feature belongs to a version above the last release's.
const (
	// Version 5

	// Partitions may hold encrypted batches. An older node would serve the ciphertext as messages.
	EncryptedBatches Feature = 5

	// Version 6

	// Streams, topics and users can be restored from a backup, and a partition may start at an offset above 0. An older node knows neither the
	// operations nor the checkpoint field.
	Restorable Feature = 6

	// Version 7, that of release 0.1.0

	// Partitions store the names of single consumers. An older node cannot decode an offset record with a name.
	NamedConsumers Feature = 7

	// Version 8

	// Partitions store wire.OffsetBeforeFirst, and every node reports stored offsets with the lags. An older node does not know the record,
	// and omits the offsets.
	RewoundOffsets Feature = 8

	// An update may set max_topic_size below a segment size that the client did not choose. An older node would reject the same entry.
	SmallSizeLimits Feature = 8

	// An older node would apply the same entries without these rules:
	//   - A user without permissions cannot tell a missing user from an existing one.
	//   - The root user cannot be deactivated.
	//   - A member leaves its consumer group when its user may no longer join it.
	//   - An expired token stays until it is deleted, its name is reused or maxExpiredTokens have expired after it.
	StrictAccess Feature = 8

	// Tickets and HTTP tokens name the credential of the original login. An older node issues them without it.
	TraceableCredentials Feature = 8

	// Version 9

	// A session can have a [Lease]. An older node cannot decode one, and does not know [OpExpireSessions].
	LeasedSessions Feature = 9

	// Consumer groups record when each partition got its owner. An older node cannot read such a checkpoint.
	OwnerGenerations Feature = 9

	// [OpUpdateResource] exists, and topics have a resize policy and a replication factor. An older node would not enforce them.
	ResourceOptions Feature = 9

	// Topics have Kafka names. An older node would not assign them, and does not know the operations of Kafka's clients.
	KafkaTopics Feature = 9

	// Coordinators can be created. An older node does not know [OpCreateCoordinators], and cannot run their replicas.
	KafkaGroups Feature = 9

	// Partitions may hold Kafka's record batches. An older node would read one as Iggy messages.
	PackedRecords Feature = 9

	// Batches may carry a producer id and a sequence number. An older node would not track them.
	IdempotentProducers Feature = 9

	// Partitions store the offsets of external groups. An older node does not know that kind of consumer.
	ExternalGroups Feature = 9

	// A primary may answer with status 85. An older node would pass it on to a client that does not know it.
	TooOldStatus Feature = 9

	// A forwarded poll can be strict. An older node does not know that form of the request.
	StrictPolls Feature = 9

	// Nodes ask each other for the traffic that the console's history shows. An older node does not know the call.
	TrafficSamples Feature = 9

	// Version 10, that of release 0.2.0

	// The catalog has a node table, and groups have assignments and a replication factor. An older node expects every configured node to hold
	// every group.
	Elastic Feature = 10

	// Nodes announce the groups that they lead, and serve nodes that have no replica. An older node does not know the calls.
	ProxiedRequests Feature = 10

	// Kafka's clients can alter topic configs, and users can have SCRAM credentials. An older node knows neither the operations nor the longer
	// password hash.
	KafkaAdmin Feature = 10

	// Topics can have [OptKafkaName]. An older node would still derive the Kafka name from the stream's and the topic's.
	PinnedKafkaNames Feature = 10

	// The cleanup policy "compact" takes effect. An older node cannot read kept records.
	CompactedTopics Feature = 10

	// Partitions may hold compressed Iggy batches. An older node would read one as plain messages.
	CompressedBatches Feature = 10

	// The option [wire.OptCompressionType] takes effect. An older node would ignore it.
	ServerCompression Feature = 10

	// Version 11, that of release 0.3.0

	// The entry time of the metadata and of partitions steps back after a clock was far ahead. An older node would keep the later time.
	TimeSteps Feature = 11

	// A partition that replaces a discarded or deleted one starts in a higher Raft term. The term is Kafka's leader epoch, and librdkafka
	// ignores a leader with a lower epoch than it has seen, even under another topic id. An older node would use the usual first term.
	RisingTerms Feature = 11

	// A Kafka name needs a permission in the stream that it denotes. The names that begin with a stream's name and a dot denote that stream,
	// and all others [KafkaStream]. An older node would let a user take the name of a future topic in another stream, and receive its records.
	KafkaNamespaces Feature = 11

	// The setting [KafkaSegmentBytes] takes effect. An older node would ignore it.
	ReducedSegments Feature = 11

	// A topic that is created by its Kafka name may exceed [wire.MaxTopicsPerStream]. An older node would refuse the same entry, and cannot
	// read such a topic id.
	LargeStreams Feature = 11

	// Kafka's clients choose the nodes of new partitions, and the order of a partition's replicas is stored. An older node can read neither
	// the longer entries nor the checkpoint field.
	AssignedReplicas Feature = 11

	// A node announces its client settings. An older node omits them, so this is checked against the peer's version.
	AnnouncedSettings Feature = 11

	// Users can be [User.External]. An older node does not know [OpEnsureUser], and would refuse SCRAM credentials for an unknown user.
	ExternalUsers Feature = 11

	// A node relays a cut link between two others. An older node rejects the connection, so this is checked against the relay's version.
	RelayedLinks Feature = 11

	// Nodes ask each other to describe and change Kafka groups by their name alone. An older node does not know the calls.
	WholeKafkaGroups Feature = 11

	// Partitions and coordinators may hold transactions, markers and gaps. An older node knows neither their records nor the calls.
	Transactions Feature = 11

	// The catalog has ACLs, and entries and forwarded requests carry the client's address. An older node can read neither.
	ACLs Feature = 11

	// Coordinators may hold consumer groups with server-side assignment (KIP-848). An older node does not know their records.
	ConsumerProtocol Feature = 11

	// The catalog has client quotas. An older node knows neither the operation nor the checkpoint field.
	Quotas Feature = 11

	// Mirrors copy topics from other clusters. An older node knows neither their operations nor their records.
	Mirrors Feature = 11

	// Topics can keep their old segments in an object store. An older node knows neither the operations nor the records.
	TieredStorage Feature = 11

	// Topics can be consumed as queues. An older node knows neither their operations, their records nor their calls.
	ShareGroups Feature = 11

	// Version 12, that of release 0.4.0

	// The catalog records [User.ReusedID]. An older node cannot read that, and would apply the same entries without these rules:
	//   - A user cannot be renamed out of a deny or a deactivation.
	//   - A user that is created inactive may have the name of any external user.
	//   - A mirror takes over the allow ACLs that its source has too.
	//   - A deny on a topic prevents its creation or deletion despite an allow on the cluster.
	LastingRevocations Feature = 12

	// Nodes report their faults and the latency of their disks to each other. An older node neither sends nor reads these frames.
	NodeConditions Feature = 12

	// A partition keeps the producers that may still retry. An older node would evict them, and does not know the record.
	RetainedProducers Feature = 12

	// Coordinators track how transactional ids are used, and delete one on request. An older node knows neither the longer records nor
	// the call.
	TrackedTransactions Feature = 12

	// A reassignment can change the replication factor, topics can limit the timestamps of records, and the metadata leader describes its
	// quorum. An older node knows neither [OpReassignTopic] nor the call, and would not enforce the limits.
	KafkaTools Feature = 12

	// Nodes announce the replicas that are out of sync, and report their health checks. An older node does not know the calls.
	ReplicaHealth Feature = 12

	// Entries and requests between nodes can carry [wire.Pins]. An older node can read neither.
	PinnedRequests Feature = 12

	// A group without a quorum can be recovered. An older node knows neither [OpRecoverGroup], the checkpoint field nor the call.
	RecoveredGroups Feature = 12

	// The denies of topics bind the users of queues, and an ACL for the group * does not open another tenant's queue. An older node would
	// accept the same entries.
	QueueIsolation Feature = 12

	// Mirrors copy queues, and backups keep their unfinished ranges. An older node knows neither [OpCopyQueue], the records nor the calls.
	PortableQueues Feature = 12

	// A new partition can import objects, and a restored topic can name its first term. An older node knows neither the record nor the field.
	ImportedObjects Feature = 12

	// Coordinators remember the offsets of a mirror's source, so that a group can move again. An older node does not know the records.
	RepeatedHandovers Feature = 12

	// The catalog records that a mirror has completed its move. An older node knows neither [OpCompleteMirror] nor the checkpoint field.
	CompletedMirrors Feature = 12

	// The topics and ACLs of a deleted mirror remember its source, and a mirror can remove the ACLs that another has copied from the same
	// source. An older node would do neither, and cannot read [Topic.PromotedFrom] in a checkpoint.
	RememberedSources Feature = 12

	// A mirror topic records that a user has deleted some of its records. An older node cannot read the flag.
	TrimmedCopies Feature = 12

	// A queue follows the rename of its dead-letter topic, and resumes with its settings on a recreated topic. An older node would do
	// neither, and cannot read the checkpoint field.
	StableQueueSettings Feature = 12

	// A topic's Kafka id, leader epochs and producer sequences follow its Kafka name. An older node would keep them, and cannot read the
	// checkpoint fields.
	RenamedKafkaIDs Feature = 12

	// Nodes scrub on request, and before a voter is demoted. An older node knows neither the call nor the messages between replicas.
	Scrub Feature = 12

	// Primaries report how many messages a queue has skipped. An older node would answer without the counts.
	SkippedCounts Feature = 12

	// Nodes use the object store for each other, and report and replace lost objects. An older node does not know the calls.
	TierRepair Feature = 12

	// A lost object can be given up. An older node knows neither the record nor the calls.
	PlaceholderObjects Feature = 12

	// The logs of the metadata and the coordinators are sealed early on full disks, and forwarded dead letters are marked. An older node
	// takes the seal for corruption.
	EmergencySpace Feature = 12

	// A compaction pass claims its disk space on the followers. An older node does not know the call.
	SpaceClaims Feature = 12

	// Kept records say how to resume their pass. An older node would delete the tombstones of a resumed pass early.
	ResumablePasses Feature = 12

	// Unordered queues log locks, but not their later renewals. An older node would expire such a lock early, and count a failed delivery.
	LoggedLocks Feature = 12

	// Queues isolate messages that may have crashed a worker. An older node knows neither their outcomes, a return with a delay nor the call.
	IsolatedDeliveries Feature = 12

	// Version 13, that of release 0.5.0

	// Topics remember their former Kafka names, which [OpAutoCreateKafkaTopic] refuses, and no rename takes a topic out of a deny ACL. An
	// older node cannot read such a checkpoint, and would apply the rename.
	GuardedRenames Feature = 13

	// Retention spares [SchemasTopic]. An older primary would enforce its limits.
	RetainedSchemas Feature = 13

	// [OpDeleteTokens] exists.
	TokenRevocation Feature = 13

	// Version 14

	// A node asks the others whether they can spare it before it shuts down. An older node does not know the call.
	OrderedShutdowns Feature = 14

	// A topic with a pending import can be neither resized nor purged. An older node would apply the change.
	ProtectedImports Feature = 14

	// [OpAlterScram] ends the user's password, and [OpAddRootScram] exists. An older node would keep the password.
	SinglePassword Feature = 14

	// [OpRotateRoot] exists, and a checkpoint has [Catalog.RotatedRootHash].
	RecordedRotations Feature = 14

	// The lag that a node measures for another ends with its blocked part.
	BlockedLag Feature = 14

	// Leaders redirect Kafka's consumers to followers. An older node would neither serve them nor send them back.
	FollowerFetch Feature = 14

	// Queues have the config [wire.QueueAllowDelays]. An older primary would deliver early.
	DelayedDelivery Feature = 14

	// The schema registry assigns the GUIDs that Confluent's does, and has aliases and default metadata. An older node knows neither.
	SchemaContracts Feature = 14

	// Version 15, that of release 0.7.0

	// A partition logs that a gap is due, and its checkpoint lists its wide gaps. An older node knows neither the record nor the format.
	AnnouncedGaps Feature = 15

	// A queue keeps sending dead letters after the user who set their topic is deleted or deactivated. An older node would apply the
	// deletion without changing the queue.
	LastingQueues Feature = 15

	// A node learns a peer's new address from its connection. An older node reaches it only through a relay until the DNS has the address.
	LearnedAddresses Feature = 15

	// Primaries report a queue's workers and its next due time. An older node does not know that query.
	QueueActivity Feature = 15

	// A node counts the links that have attached a session, when it is asked for a client's links. An older node would deny them.
	AttachedLinks Feature = 15

	// A topic can be paused, and exchange its names with a restored one. An older node would accept sends, and refuse the exchange.
	ExchangedTopics Feature = 15

	// A [Lease] can be marked as forwarded. An older node would reject its bind secret, and give the client routes that it cannot use.
	ForwardedSessions Feature = 15

	// A queue's progress can have a timetable, and its scheduled messages can be listed and canceled. An older node knows neither the
	// outcomes nor the queries.
	ScheduledMessages Feature = 15

	// ACLs match the groups of a token. An older node knows neither the entries and calls that carry them, nor the marks on the sessions,
	// queues and group members of such logins. It would also take the deny of any group for that of another when a topic is renamed.
	GroupACLs Feature = 15

	// A partition remembers a client's offset writes apart from its sends. An older primary would not find them, and execute a retry again.
	OffsetWriteRows Feature = 15

	// Version 16

	// Every replica flushes before it acknowledges, unless its topic has [WriteCaching]. An older node flushes only for topics with the
	// durability "persisted", and knows neither the config nor the call that confirms a change of it.
	DurableTopics Feature = 16
)

// Version returns the cluster version that introduces f.
func (f Feature) Version() uint16 { return uint16(f) }

// SupportedBy reports whether a version includes f. It is for versions other than the catalog's, such as a peer's or a checkpoint's.
func (f Feature) SupportedBy(version uint16) bool { return version >= f.Version() }

// Supports reports whether the cluster version includes f, so that all nodes understand it.
func (c *Catalog) Supports(f Feature) bool { return f.SupportedBy(c.version) }

// RaiseVersion is the body of [OpRaiseVersion]: all nodes speak a version, which [Newest] has been for each of them.
type RaiseVersion struct{ Version uint16 }

// Append encodes the body of the command.
func (o *RaiseVersion) Append(dst []byte) []byte { return o.append(dst) }

func (o *RaiseVersion) append(dst []byte) []byte { return le.AppendUint16(dst, o.Version) }
func (o *RaiseVersion) decode(r *reader)         { o.Version = r.U16() }

// apply never lowers it: two leaders can record one after the other.
func (o *RaiseVersion) apply(c *change) wire.ErrorCode {
	if before := c.catalog.version; o.Version > before {
		c.catalog.version, c.changed = o.Version, true
		if !KafkaTopics.SupportedBy(before) {
			c.renameKafkaTopics(slices.Collect(c.catalog.Topics()))
		}
	}
	return 0
}

// unknown says that an entry or a checkpoint is of a newer release.
func unknown(format string, args ...any) error {
	return fmt.Errorf("metadata: "+format+": %w", append(args, replica.ErrUnknownEntry)...)
}
