package metadata

import (
	"hash/maphash"
	"iter"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

// Limits of the model.
const (
	maxStreams              = wire.MaxStreams
	maxTopicsPerStream      = wire.MaxTopicsPerStream
	maxPartitionsPerTopic   = wire.MaxPartitionsPerTopic
	maxPartitionsPerRequest = wire.MaxPartitionsPerRequest
	maxUsers                = 1 << 20 // ours; keeps the list of users bounded as that of streams is
)

// maxKafkaTopicsPerStream replaces maxTopicsPerStream, which is a limit of Iggy's protocol, for topics that are created by Kafka names.
const maxKafkaTopicsPerStream = 1 << 20

// topicIDLimit is above the id of every topic.
func (c *Catalog) topicIDLimit() uint32 {
	if c.Supports(v11LargeStreams) {
		return maxKafkaTopicsPerStream
	}
	return maxTopicsPerStream
}

// Catalog is the picture of everything in the metadata state but the sessions, at one log index. It never changes and may be read by
// any number of goroutines; nothing that its methods return may be changed. Look-ups do not allocate and do not keep the names they
// are asked for.
type Catalog struct {
	index        uint64
	time         uint64
	bootstrapped bool
	hasRestored  bool   // see HasCopiedTopics
	version      uint16 // see version.go
	ticketKey    credential.TicketKey
	identity     [32]byte // of the cluster; set by ReadBackup only
	rotatedRoot  string   // see RotatedRootHash

	streams     vector[Stream]
	streamNames index[Stream]
	users       vector[User]
	userNames   index[User]
	tokens      index[Token] // by hash
	nodes       []NodeStart  // by replica id
	table       *NodeTable
	acls        *acl.Set
	quotas      *quota.Set
	mirrors     []*Mirror // by id
	queues      []*Queue  // by name
	objectStore ObjectStore

	orphans []orphanedQueue // oldest first

	logins       vector[userLogins] // by user id
	deletedUsers deletedUsers
	formerRoot   []string // see FormerRootHashes

	usedUserIDs uint32 // a free id below it may have had a user

	kafkaNames     index[topicRef]
	formerNames    index[topicRef] // see kafka_former_names.go
	kafkaIDs       index[topicRef] // derived; see indexKafkaIDs
	nextProducerID uint64
	retired        []retiredName  // oldest first
	retiredEnds    []retiredEnds  // oldest first
	deleted        []deletedTopic // oldest first
	coordinators   []Partition

	topicCount     int
	partitionCount int
	groupCount     int
	disbanded      uint64
}

func newCatalog() *Catalog {
	seed := maphash.MakeSeed()
	return &Catalog{version: firstVersion, streamNames: newIndex[Stream](seed), userNames: newIndex[User](seed), tokens: newIndex[Token](seed),
		kafkaNames: newIndex[topicRef](seed), formerNames: newIndex[topicRef](seed), kafkaIDs: newIndex[topicRef](seed), table: new(NodeTable)}
}

// Index is the log index of the latest change.
func (c *Catalog) Index() uint64 { return c.index }

// Bootstrapped reports whether the root user and the ticket key exist. A node without them serves no logins.
func (c *Catalog) Bootstrapped() bool { return c.bootstrapped }

// InService reports whether a node may serve clients and start replicas: the root user exists, and the version is at least [Oldest].
func (c *Catalog) InService() bool { return c.bootstrapped && c.version >= Oldest }

// TicketKey is the cluster's key for tickets; all zero before the bootstrap.
func (c *Catalog) TicketKey() *credential.TicketKey { return &c.ticketKey }

// Nodes lists the last recorded start of each node, by replica id.
func (c *Catalog) Nodes() []NodeStart { return c.nodes }

// Version returns the cluster version. To decide whether a feature may be used, call [Catalog.Supports].
func (c *Catalog) Version() uint16 { return c.version }

// StreamCount is the number of streams.
func (c *Catalog) StreamCount() int { return c.streams.len() }

// TopicCount is the number of topics in all streams.
func (c *Catalog) TopicCount() int { return c.topicCount }

// PartitionCount is the number of partitions in all topics.
func (c *Catalog) PartitionCount() int { return c.partitionCount }

// GroupCount is the number of consumer groups in all topics.
func (c *Catalog) GroupCount() int { return c.groupCount }

// LastGroupDeletion is the log index at which the latest consumer group was deleted, 0 = none since this node started.
func (c *Catalog) LastGroupDeletion() uint64 { return c.disbanded }

// Streams walks all streams in order of their ids.
func (c *Catalog) Streams() iter.Seq[*Stream] { return c.streams.all() }

// StreamsFrom walks the streams in ascending or descending order of their ids, from an id that need not exist.
func (c *Catalog) StreamsFrom(id uint32, descending bool) iter.Seq[*Stream] {
	return c.streams.from(id, descending)
}

// StreamByID finds a stream; nil when there is none.
func (c *Catalog) StreamByID(id uint32) *Stream { return c.streams.get(id) }

// Stream finds a stream by number or name; nil when there is none.
func (c *Catalog) Stream(id wire.Identifier) *Stream {
	if name, ok := id.Text(); ok {
		return c.streamNames.get(name)
	}
	n, _ := id.Number()
	return c.streams.get(n)
}

// Topic finds a topic and its stream. A stream that is found without the topic is returned alone.
func (c *Catalog) Topic(stream, topic wire.Identifier) (*Stream, *Topic) {
	s := c.Stream(stream)
	if s == nil {
		return nil, nil
	}
	return s, s.Topic(topic)
}

// Group finds a consumer group; nil when it or its topic does not exist.
func (c *Catalog) Group(stream, topic, group wire.Identifier) *Group {
	_, t := c.Topic(stream, topic)
	if t == nil {
		return nil
	}
	return t.Group(group)
}

// Partition finds a partition by numbers.
func (c *Catalog) Partition(stream, topic, partition uint32) (Partition, bool) {
	s := c.streams.get(stream)
	if s == nil {
		return Partition{}, false
	}
	t := s.topics.get(topic)
	if t == nil {
		return Partition{}, false
	}
	return t.Partition(partition)
}

// Topics walks the topics of all streams, in order of ids.
func (c *Catalog) Topics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for s := range c.streams.all() {
			for t := range s.topics.all() {
				if !yield(t) {
					return
				}
			}
		}
	}
}

// Partitions walks every partition of every topic, in order of ids: what a node compares with the groups it runs.
func (c *Catalog) Partitions() iter.Seq2[*Topic, Partition] {
	return func(yield func(*Topic, Partition) bool) {
		for t := range c.Topics() {
			for _, p := range t.Partitions {
				if !yield(t, p) {
					return
				}
			}
		}
	}
}

// Users walks all users in order of their ids.
func (c *Catalog) Users() iter.Seq[*User] { return c.users.all() }

// UsersFrom is [Catalog.StreamsFrom] for users.
func (c *Catalog) UsersFrom(id uint32, descending bool) iter.Seq[*User] {
	return c.users.from(id, descending)
}

// UserCount is the number of users.
func (c *Catalog) UserCount() int { return c.users.len() }

// UserByID finds a user; nil when there is none.
func (c *Catalog) UserByID(id uint32) *User { return c.users.get(id) }

// UserDeleted reports whether the user who was created with an id at a time is known to be gone. An older catalog cannot tell.
func (c *Catalog) UserDeleted(id uint32, createdAt uint64) bool {
	u := c.users.get(id)
	return (u == nil || u.CreatedAt != createdAt) && createdAt < c.time
}

// UserByName finds a user; nil when there is none.
func (c *Catalog) UserByName(name string) *User { return c.userNames.get(name) }

// User finds a user by number or name; nil when there is none.
func (c *Catalog) User(id wire.Identifier) *User {
	if name, ok := id.Text(); ok {
		return c.userNames.get(name)
	}
	n, _ := id.Number()
	return c.users.get(n)
}

// TokenByHash finds a personal access token by [credential.HashToken] of its text; nil when there is none. Its expiry is the
// caller's to check.
func (c *Catalog) TokenByHash(hash string) *Token { return c.tokens.get(hash) }

// Allows reports whether a user's permissions satisfy a rule, on a stream and a topic as far as the rule looks at them. Root has all
// permissions, and an inactive user none. It ignores ACLs: requests are decided by [Catalog.Authorize].
func (c *Catalog) Allows(user uint32, rule Rule, stream, topic uint32) bool {
	u := c.users.get(user)
	if u == nil || !u.Active {
		return false
	}
	return user == RootUser || u.permissions.allow(rule, stream, topic)
}

// Stream is one stream. Immutable.
type Stream struct {
	ID        uint32
	Name      string
	CreatedAt uint64 // µs since 1970
	// Created is the log index of its creation: it tells a stream from a later one with the same id.
	Created uint64

	topics     vector[Topic]
	topicNames index[Topic]
}

// Entry is the stream as replies show it, without its counters, which are not metadata.
func (s *Stream) Entry() wire.Stream {
	return wire.Stream{ID: s.ID, CreatedAt: s.CreatedAt, TopicsCount: uint32(s.topics.len()), Name: s.Name}
}

// TopicCount is the number of topics.
func (s *Stream) TopicCount() int { return s.topics.len() }

// Topics walks the topics in order of their ids.
func (s *Stream) Topics() iter.Seq[*Topic] { return s.topics.all() }

// TopicsFrom is [Catalog.StreamsFrom] for the stream's topics.
func (s *Stream) TopicsFrom(id uint32, descending bool) iter.Seq[*Topic] {
	return s.topics.from(id, descending)
}

// TopicByID finds a topic; nil when there is none.
func (s *Stream) TopicByID(id uint32) *Topic { return s.topics.get(id) }

// Topic finds a topic by number or name; nil when there is none.
func (s *Stream) Topic(id wire.Identifier) *Topic {
	if name, ok := id.Text(); ok {
		return s.topicNames.get(name)
	}
	n, _ := id.Number()
	return s.topics.get(n)
}

// with returns the stream with a topic changed or added.
func (s *Stream) with(t *Topic) *Stream {
	t.cacheSendSettings()
	next := *s
	if old := s.topics.get(t.ID); old != nil && old.Name != t.Name {
		next.topicNames = next.topicNames.remove(old.Name)
	}
	next.topics = next.topics.set(t.ID, t)
	next.topicNames = next.topicNames.set(t.Name, t)
	return &next
}

// without returns the stream without a topic.
func (s *Stream) without(t *Topic) *Stream {
	next := *s
	next.topics = next.topics.set(t.ID, nil)
	next.topicNames = next.topicNames.remove(t.Name)
	return &next
}

// Topic is one topic. Immutable.
type Topic struct {
	Stream    uint32
	ID        uint32
	Name      string
	CreatedAt uint64 // µs since 1970
	// Created is the log index of its creation.
	Created uint64
	// Config holds the values of all options.
	Config wire.TopicOptions
	// Explicit are the options that a client set, Derived all others, filled in at creation; sorted by key.
	Explicit, Derived wire.Options
	// Purged is the log index of the last purge that restarted the offsets, which only cluster versions below [ContinuedOffsets] do.
	// It is each partition's purge generation; 0 = none.
	Purged uint64
	// Partitions by id: the id is the position.
	Partitions []Partition
	// Kafka is the topic's name and settings for Kafka clients.
	Kafka KafkaTopic
	// Mirror is nil for an ordinary topic, and once the mirror that created the topic is deleted.
	Mirror *TopicMirror
	// PromotedFrom is the [Mirror.SourceCluster] of that mirror, once it is deleted.
	PromotedFrom string

	subscriptions []Subscription // by queue name

	groups     []*Group // by id
	groupNames index[Group]
	nextGroup  uint32
	// defaultFactor is the default replication factor at its creation; 0 = it was created on all nodes, before the node table.
	defaultFactor uint8
	send          sendSettings
}

// TopicEntry is a topic as replies show it, without its counters, which are not metadata.
func (c *Catalog) TopicEntry(t *Topic) wire.Topic {
	entry := wire.Topic{ID: t.ID, CreatedAt: t.CreatedAt, PartitionsCount: uint32(len(t.Partitions)), MessageExpiry: t.Config.MessageExpiry,
		Compression: t.Config.Compression, MaxTopicSize: t.Config.MaxTopicSize, Name: t.Name, Options: t.Options(), Derived: t.Derived}
	c.showDurability(t, &entry)
	return entry
}

// Partition finds a partition.
func (t *Topic) Partition(id uint32) (Partition, bool) {
	if uint64(id) >= uint64(len(t.Partitions)) {
		return Partition{}, false
	}
	return t.Partitions[id], true
}

// Groups lists the consumer groups in order of their ids.
func (t *Topic) Groups() []*Group { return t.groups }

// Group finds a consumer group by number or name; nil when there is none.
func (t *Topic) Group(id wire.Identifier) *Group {
	if name, ok := id.Text(); ok {
		return t.groupNames.get(name)
	}
	n, _ := id.Number()
	at, ok := slices.BinarySearchFunc(t.groups, n, func(g *Group, id uint32) int { return compareID(g.ID, id) })
	if !ok {
		return nil
	}
	return t.groups[at]
}

// Partition is one partition, or the placement of another raft group: a coordinator or the metadata group.
type Partition struct {
	ID        uint32
	CreatedAt uint64 // µs since 1970
	// Created is the log index of its creation.
	Created uint64
	// Frontier is the offset that DeleteSegments asked to delete below; 0 = nothing.
	Frontier uint64
	// PurgedBelow is the offset below which purges have deleted the records, whatever consumers have yet to read.
	PurgedBelow uint64
	// First is the offset that the partition began with: 0 unless it comes from a backup, or continues a predecessor.
	First uint64
	// Preferred is the replica id of the preferred primary.
	Preferred uint8
	// Mirrored is set if a mirror created the partition. It never changes.
	Mirrored  bool
	firstTerm uint32 // see FirstTerm
	// Members are the replica ids of the voters as of the last finished move, lowest first. The list is shared. See assignment.go for
	// the founders and for a move in progress.
	Members []uint8

	assigned *assignment // nil = as created
	pinned   uint64      // log index of an operator's latest decision; see NodeTable.Pinned
	order    string      // of the replica ids, as a Kafka client last listed them; see Replicas
}

// Group is the id of the partition's group of replicas. No other partition ever has it, nor had.
func (p Partition) Group() replica.GroupID {
	if p.ID == metadataID {
		return replica.MetadataGroup
	}
	return replica.PartitionGroup(p.Created, p.ID)
}

// RootUser is the id of the user that may do everything and cannot be deleted.
const RootUser uint32 = 0

// User is one account. Immutable.
type User struct {
	ID        uint32
	Name      string
	CreatedAt uint64 // µs since 1970; 1 for the root user, whose creation time is not recorded
	// PasswordHash is the Argon2id PHC string. From version 10 on, SCRAM credentials may follow it. An
	// external user has only those, if any, and so has root after [AlterScram].
	PasswordHash string
	// Active users may log in.
	Active bool
	// Revision changes with the name, the password and the status: it is the log index of the latest such change. A login with
	// the password is valid only for the revision that it was checked against.
	Revision uint64
	// ReusedID means that the id may have belonged to another user, so a reference by the id alone may not mean this one.
	ReusedID bool
	// Sources may log in as the user without its credentials: [wire.SourceCertificate] and issuers, sorted. See user_sources.go.
	Sources []string

	permissions *permissions
	tokens      []*Token // by name
}

// Entry is the user as replies show it.
func (u *User) Entry() wire.User {
	entry := wire.User{ID: u.ID, CreatedAt: u.CreatedAt, Status: u.Status(), Username: u.Name}
	if u.External() {
		entry.Options = wire.Options{{Key: wire.OptionExternal, Value: wire.BoolValue(true)}}
	}
	entry.AddSources(u.Sources)
	return entry
}

// Status is the status as the protocol numbers it.
func (u *User) Status() wire.UserStatus {
	if u.Active {
		return wire.UserActive
	}
	return wire.UserInactive
}

// Permissions makes a copy of the user's grants; nil when there is no record of them.
func (u *User) Permissions() *wire.Permissions { return u.permissions.wire() }

// Tokens lists the personal access tokens that have not expired at now (µs since 1970), in order of their names.
func (u *User) Tokens(now uint64) []*Token {
	return slices.DeleteFunc(slices.Clone(u.tokens), func(t *Token) bool { return t.Expired(now) })
}

// Token finds a personal access token by name; nil when there is none.
func (u *User) Token(name string) *Token {
	for _, t := range u.tokens {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// Token is a personal access token. Immutable.
type Token struct {
	User     uint32
	Name     string
	Hash     string // [credential.HashToken] of the text
	ExpiryAt uint64 // µs since 1970, 0 = never
}

// Expired reports whether the token's time is over at now (µs since 1970).
func (t *Token) Expired(now uint64) bool { return t.ExpiryAt != 0 && t.ExpiryAt <= now }

// Group is a consumer group of a topic. Immutable.
type Group struct {
	ID   uint32 // never used again within the topic
	Name string
	// Creator is zero for a group from before [GuardedConsumers].
	Creator Actor
	// Generation rises by one with every change of members, of owners or of the topic's partitions.
	Generation uint64
	// Members by member id, which is the position; nil = a free id.
	Members []*Member

	assigned []uint64 // by partition; see OwnerGeneration
}

// MemberCount is the number of members.
func (g *Group) MemberCount() int {
	n := 0
	for _, m := range g.Members {
		if m != nil {
			n++
		}
	}
	return n
}

// Member is the membership of a client; nil when it has none.
func (g *Group) Member(client wire.U128) *Member {
	if id := g.find(client); id >= 0 {
		return g.Members[id]
	}
	return nil
}

// Expects reports whether partitions are on their way to a client.
func (g *Group) Expects(client wire.U128) bool {
	id := g.find(client)
	return id >= 0 && slices.ContainsFunc(g.Members, func(m *Member) bool {
		return m != nil && slices.ContainsFunc(m.Revocations, func(v Revocation) bool { return int(v.Target) == id })
	})
}

// Rebalanced reports whether a partition that a member had in a generation may have been another one's and come back, which takes two
// changes at least. Of generation 0 nothing is known, and nothing is suspected.
func (g *Group) Rebalanced(generation uint64) bool {
	return g != nil && generation != 0 && g.Generation > generation+1
}

// find is the member id of a client, -1 = it is no member.
func (g *Group) find(client wire.U128) int {
	return slices.IndexFunc(g.Members, func(m *Member) bool { return m != nil && m.Client == client })
}

// Member is the membership of one session in a group. Immutable.
type Member struct {
	Client wire.U128
	// Joined is the log index of its joining.
	Joined      uint64
	Partitions  []uint32 // owned, pending revocation or not; ascending
	Revocations []Revocation
}

// Owns reports whether a partition is the member's, and whether it may poll it: not when it is on its way to another.
func (m *Member) Owns(partition uint32) (owns, polls bool) {
	if m == nil {
		return false, false
	}
	_, owns = slices.BinarySearch(m.Partitions, partition)
	return owns, owns && m.revocation(partition) < 0
}

// Pollable are the partitions that the member may poll.
func (m *Member) Pollable() []uint32 {
	revoked := make(map[uint32]bool, len(m.Revocations))
	for _, v := range m.Revocations {
		revoked[v.Partition] = true
	}
	return slices.DeleteFunc(slices.Clone(m.Partitions), func(p uint32) bool { return revoked[p] })
}

// revocation returns the index of a partition's revocation, or -1.
func (m *Member) revocation(partition uint32) int {
	return slices.IndexFunc(m.Revocations, func(v Revocation) bool { return v.Partition == partition })
}

// Revocation is a partition that its owner may still commit and no longer poll, until it goes to another member.
type Revocation struct {
	Partition uint32
	Target    uint32 // member id
	CreatedAt uint64 // µs since 1970
	// Created is the log index of its creation: it tells a revocation from a later one of the same partition.
	Created uint64
}
