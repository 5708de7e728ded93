package metadata

// firstVersion is the version of a cluster that has never recorded another.
const firstVersion = 4

// These features are those up to [Oldest] that change the result of an entry, or the format of a checkpoint. Every running cluster has
// them, but stored logs, checkpoints and backups may not. A replica that replayed an entry under a later rule would diverge from one
// whose checkpoint includes that entry, so none may be removed or changed.
const (
	// A partition may start at an offset above 0.
	v6Restorable Feature = 6
	// An update may set max_topic_size below a segment size that the client did not choose.
	v8SmallSizeLimits Feature = 8
	// A user without permissions cannot tell a missing user from an existing one, and the root user cannot be deactivated. A member leaves
	// its consumer group when its user may no longer join it. An expired token stays until it is deleted, its name is reused or
	// maxExpiredTokens have expired after it.
	v8StrictAccess Feature = 8
	// A session can have a [Lease].
	v9LeasedSessions Feature = 9
	// Consumer groups record when each partition got its owner.
	v9OwnerGenerations Feature = 9
	// A topic's resize policy is enforced.
	v9ResourceOptions Feature = 9
	// Topics have Kafka names.
	v9KafkaTopics Feature = 9
	// The catalog has coordinators.
	v9KafkaGroups Feature = 9
	// The catalog has a node table, and groups have assignments.
	v10Elastic Feature = 10
	// The entry time steps back after a clock was far ahead.
	v11TimeSteps Feature = 11
	// A partition that replaces a discarded or deleted one starts in a higher Raft term. The term is Kafka's leader epoch, and librdkafka
	// ignores a leader with a lower epoch than it has seen, even under another topic id.
	v11RisingTerms Feature = 11
	// A Kafka name needs a permission in the stream that it denotes. The names that begin with a stream's name and a dot denote that stream,
	// and all others [KafkaStream].
	v11KafkaNamespaces Feature = 11
	// A topic that is created by its Kafka name may exceed [wire.MaxTopicsPerStream].
	v11LargeStreams Feature = 11
	// The order of a partition's replicas is stored.
	v11AssignedReplicas Feature = 11
	// SCRAM credentials for an unknown user create a [User.External].
	v11ExternalUsers Feature = 11
	// The catalog has ACLs.
	v11ACLs Feature = 11
	// The catalog has client quotas.
	v11Quotas Feature = 11
	// The catalog has mirrors.
	v11Mirrors Feature = 11
	// Topics can keep their old segments in an object store.
	v11TieredStorage Feature = 11
	// The catalog has queues.
	v11ShareGroups Feature = 11
	// The catalog records [User.ReusedID]. A user cannot be renamed out of a deny or a deactivation, and one that is created inactive may have
	// the name of any external user. A mirror takes over the allow ACLs that its source has too. A deny on a topic prevents its creation or
	// deletion despite an allow on the cluster.
	v12LastingRevocations Feature = 12
	// Objects have [wire.Pins].
	v12PinnedRequests Feature = 12
	// A group records its recovery from a lost quorum.
	v12RecoveredGroups Feature = 12
	// The denies of topics bind the users of queues, and an ACL for the group * does not open another tenant's queue.
	v12QueueIsolation Feature = 12
	// The catalog records that a mirror has completed its move.
	v12CompletedMirrors Feature = 12
	// The topics and ACLs of a deleted mirror remember its source, and a mirror can remove the ACLs that another has copied from the same
	// source.
	v12RememberedSources Feature = 12
	// A queue follows the rename of its dead-letter topic, and resumes with its settings on a recreated topic.
	v12StableQueueSettings Feature = 12
	// A topic's Kafka id, leader epochs and producer sequences follow its Kafka name.
	v12RenamedKafkaIDs Feature = 12
	// Topics remember their former Kafka names, which [OpAutoCreateKafkaTopic] refuses, and no rename takes a topic out of a deny ACL.
	v13GuardedRenames Feature = 13
	// A topic with a pending import can be neither resized nor purged.
	v14ProtectedImports Feature = 14
	// [OpAlterScram] ends the user's password.
	v14SinglePassword Feature = 14
	// The catalog has [Catalog.RotatedRootHash].
	v14RecordedRotations Feature = 14
	// Queues have the config [wire.QueueAllowDelays].
	v14DelayedDelivery Feature = 14
	// A queue keeps sending dead letters after the user who set their topic is deleted or deactivated.
	v15LastingQueues Feature = 15
	// A topic can be paused, and exchange its names with a restored one.
	v15ExchangedTopics Feature = 15
	// The deny of one group of a token is distinct from that of another when a topic is renamed.
	v15GroupACLs Feature = 15
)
