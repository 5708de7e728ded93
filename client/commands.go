package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// NoPartitions requests a topic without partitions. They can be added later.
const NoPartitions = math.MaxUint32

// TopicConfig describes a topic to create. Unset fields take the server's defaults.
type TopicConfig struct {
	Partitions uint32 // 0 = 1; see NoPartitions
	// Expiry is how long messages are retained, and MaxSize how many bytes of them.
	Expiry  time.Duration
	MaxSize uint64
	// Persisted insists that a send is acknowledged only once a quorum has flushed it to disk. Whippet does that anyway, unless its
	// setting cluster.default_write_caching is on.
	Persisted bool
	// WriteCaching acknowledges a send once a quorum has received it, so a power failure can lose acknowledged messages. It excludes
	// Persisted. To change it later, call [Client.SetWriteCaching].
	WriteCaching bool
	// ReplicationFactor is the number of nodes that hold each partition. To change it later, update the
	// topic's option "replication_factor"; a uint32 value of 0 restores the default.
	ReplicationFactor uint32
	// Compacted enables log compaction, which keeps only the newest message of each key. Expiry and MaxSize still apply if they are set.
	Compacted bool
	// ServerCompression makes the server compress the batches that arrive uncompressed. To change it later, update
	// [wire.OptCompressionType].
	ServerCompression Compression
	// Tiered uploads sealed segments to the cluster's object store. Expiry and MaxSize then cover both tiers. It excludes Compacted.
	Tiered bool
	// LocalRetention and LocalRetentionBytes limit what each partition keeps on local disks after the upload, and imply Tiered. Without
	// them, all retained messages also stay local.
	LocalRetention      time.Duration
	LocalRetentionBytes uint64
	// Options holds additional options by key; [Client.DescribeOptions] lists them.
	Options wire.Options
}

func (t *TopicConfig) partitions() uint32 {
	if t.Partitions == NoPartitions {
		return 0
	}
	return max(t.Partitions, 1)
}

// ErrNotPersisted means that [Client.EnsureTopic] has found a topic that is less durable than it was asked for.
var ErrNotPersisted = errors.New("the topic exists, but its durability is not persisted: set its config write.caching to false")

// persisted reports whether a field or an option asks for flushes.
func (t *TopicConfig) persisted() bool {
	return (&wire.Topic{Options: t.options()}).Durability() == wire.DurabilityPersisted
}

func (t *TopicConfig) options() wire.Options {
	o := t.addTiering(t.Options.Clone())
	if t.Expiry > 0 {
		o = o.Set(wire.OptMessageExpiry, wire.Uint64Value(uint64(t.Expiry.Microseconds())))
	}
	if t.MaxSize > 0 {
		o = o.Set(wire.OptMaxTopicSize, wire.Uint64Value(t.MaxSize))
	}
	if t.ReplicationFactor > 0 {
		o = o.Set("replication_factor", wire.Uint32Value(t.ReplicationFactor))
	}
	if t.Compacted && (t.Expiry > 0 || t.MaxSize > 0) {
		o = o.Set(wire.OptCleanupPolicy, wire.StringValue("compact,delete"))
	} else if t.Compacted {
		o = o.Set(wire.OptCleanupPolicy, wire.StringValue("compact"))
	}
	if t.ServerCompression != NoCompression {
		o = o.Set(wire.OptCompressionType, wire.StringValue(t.ServerCompression.String()))
	}
	if t.Persisted {
		o = o.Set(wire.OptDurability, wire.StringValue(wire.DurabilityPersisted.String()))
	}
	if t.WriteCaching {
		o = o.Set(wire.OptWriteCaching, wire.StringValue("true"))
	}
	return o
}

// Ping checks that the server responds, and returns the round-trip time. It does not require a session.
func (c *Client) Ping(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	_, err := c.read(ctx, &wire.Ping{}, anySession)
	return time.Since(start), err
}

// Stats returns the server's statistics.
func (c *Client) Stats(ctx context.Context) (*wire.Stats, error) {
	return get(ctx, c, &wire.GetStats{}, new(wire.Stats))
}

// Snapshot returns a ZIP archive of diagnostic files.
func (c *Client) Snapshot(ctx context.Context, compression wire.SnapshotCompression, types ...wire.SnapshotType) ([]byte, error) {
	s, err := get(ctx, c, &wire.GetSnapshot{Compression: compression, Types: types}, new(wire.Snapshot))
	if err != nil {
		return nil, err
	}
	return s.ZIP, nil
}

// ClusterMetadata returns the cluster's nodes.
func (c *Client) ClusterMetadata(ctx context.Context) (*wire.Roster, error) {
	return get(ctx, c, &wire.GetClusterMetadata{}, new(wire.Roster))
}

// ClusterStatus returns the state of the nodes and, when groups is set, of every replicated group. Whippet servers only.
func (c *Client) ClusterStatus(ctx context.Context, groups bool) (*wire.ClusterStatusReply, error) {
	req := &wire.ClusterStatus{}
	if groups {
		req.Flags = wire.ClusterStatusGroups
	}
	return get(ctx, c, req, new(wire.ClusterStatusReply))
}

// NodeActivity returns the metrics of all nodes. Whippet servers only.
func (c *Client) NodeActivity(ctx context.Context) (*wire.NodeActivities, error) {
	return get(ctx, c, &wire.GetNodeActivity{}, new(wire.NodeActivities))
}

// TopicActivity returns the metrics of the topics on which the user has any permission. Whippet servers only.
func (c *Client) TopicActivity(ctx context.Context) ([]wire.StreamActivity, error) {
	a, err := get(ctx, c, &wire.GetTopicActivity{}, new(wire.TopicActivities))
	if err != nil {
		return nil, err
	}
	return a.Streams, nil
}

// Holders returns the consumers that keep retention from deleting messages of a topic. Whippet servers only.
func (c *Client) Holders(ctx context.Context, stream, topic string) ([]wire.Holder, error) {
	h, err := get(ctx, c, &wire.GetHolders{Stream: ident(stream), Topic: ident(topic)}, new(wire.Holders))
	if err != nil {
		return nil, err
	}
	return h.Holders, nil
}

// Lags returns the consumer lag in a topic, for each of Iggy's groups and each standalone consumer that has a committed offset. It omits
// Kafka's groups: see [Client.KafkaGroupLags] and [Client.KafkaGroups]. Whippet servers only.
func (c *Client) Lags(ctx context.Context, stream, topic string) ([]wire.Lag, error) {
	return c.lags(ctx, &wire.GetLags{Stream: ident(stream), Topic: ident(topic)})
}

// ExternalGroupLags is Lags for the external groups of a topic (wire.ConsumerExternalGroup).
func (c *Client) ExternalGroupLags(ctx context.Context, stream, topic string) ([]wire.Lag, error) {
	return c.lags(ctx, &wire.GetLags{Stream: ident(stream), Topic: ident(topic), External: true})
}

// KafkaGroupLags is Lags for the consumer groups of Kafka clients (wire.ConsumerKafkaGroup), in the partitions in which they have a
// committed offset or an assignment. Without an offset, the lag is unknown: see [wire.Lag.Known].
func (c *Client) KafkaGroupLags(ctx context.Context, stream, topic string) ([]wire.Lag, error) {
	return c.lags(ctx, &wire.GetLags{Stream: ident(stream), Topic: ident(topic), Kafka: true})
}

func (c *Client) lags(ctx context.Context, req *wire.GetLags) ([]wire.Lag, error) {
	var all []wire.Lag
	for {
		part, err := get(ctx, c, req, new(wire.Lags))
		if err != nil {
			return nil, err
		}
		if all = append(all, part.Lags...); part.More <= req.First {
			return all, nil
		}
		req.First = part.More
	}
}

// TransferLeader transfers the leadership of a partition or of the metadata group. Whippet servers only.
func (c *Client) TransferLeader(ctx context.Context, req wire.TransferLeader) (*wire.TransferLeaderReply, error) {
	return get(ctx, c, &req, new(wire.TransferLeaderReply))
}

// DescribeOptions returns the options that topics, streams or users support.
func (c *Client) DescribeOptions(ctx context.Context, scope wire.OptionScope) (*wire.OptionCatalog, error) {
	return get(ctx, c, &wire.DescribeOptions{Scope: scope}, new(wire.OptionCatalog))
}

// Me returns the server's view of this connection.
func (c *Client) Me(ctx context.Context) (*wire.ClientDetails, error) {
	return get(ctx, c, &wire.GetMe{}, new(wire.ClientDetails))
}

// Client returns the server's view of a connection, or ErrNotFound.
func (c *Client) Client(ctx context.Context, id uint32) (*wire.ClientDetails, error) {
	return find(ctx, c, &wire.GetClient{ClientID: id}, new(wire.ClientDetails))
}

// Clients lists the connections of the node.
func (c *Client) Clients(ctx context.Context) ([]wire.Client, error) {
	r, err := get(ctx, c, &wire.GetClients{}, new(wire.Clients))
	if err != nil {
		return nil, err
	}
	return r.Clients, nil
}

// Stream returns a stream with its topics, or ErrNotFound.
func (c *Client) Stream(ctx context.Context, stream string) (*wire.StreamDetails, error) {
	return find(ctx, c, &wire.GetStream{Stream: ident(stream)}, new(wire.StreamDetails))
}

// Streams lists the streams.
func (c *Client) Streams(ctx context.Context) ([]wire.Stream, error) {
	r, err := get(ctx, c, &wire.GetStreams{}, new(wire.Streams))
	if err != nil {
		return nil, err
	}
	return r.Streams, nil
}

// CreateStream creates a stream.
func (c *Client) CreateStream(ctx context.Context, name string) (*wire.StreamDetails, error) {
	return change(ctx, c, &wire.CreateStream{Name: name}, new(wire.StreamDetails))
}

// UpdateStream renames a stream.
func (c *Client) UpdateStream(ctx context.Context, stream, name string) error {
	return c.metadata(ctx, &wire.UpdateStream{Stream: ident(stream), Name: name})
}

// DeleteStream deletes a stream and its topics.
func (c *Client) DeleteStream(ctx context.Context, stream string) error {
	return c.metadata(ctx, &wire.DeleteStream{Stream: ident(stream)})
}

// PurgeStream deletes all messages of a stream, as [Client.PurgeTopic] does.
func (c *Client) PurgeStream(ctx context.Context, stream string) error {
	return c.metadata(ctx, &wire.PurgeStream{Stream: ident(stream)})
}

// Topic returns a topic with its partitions, or ErrNotFound.
func (c *Client) Topic(ctx context.Context, stream, topic string) (*wire.TopicDetails, error) {
	return find(ctx, c, &wire.GetTopic{Stream: ident(stream), Topic: ident(topic)}, new(wire.TopicDetails))
}

// Topics lists the topics of a stream.
func (c *Client) Topics(ctx context.Context, stream string) ([]wire.Topic, error) {
	r, err := get(ctx, c, &wire.GetTopics{Stream: ident(stream)}, new(wire.Topics))
	if err != nil {
		return nil, err
	}
	return r.Topics, nil
}

// CreateTopic creates a topic.
func (c *Client) CreateTopic(ctx context.Context, stream, name string, t TopicConfig) (*wire.TopicDetails, error) {
	req := &wire.CreateTopic{Stream: ident(stream), Name: name, PartitionsCount: t.partitions(), Options: t.options()}
	return change(ctx, c, req, new(wire.TopicDetails))
}

// EnsureTopic creates a topic and its stream if they do not exist. An existing topic is not changed; the result describes its actual
// settings. If t asks for Persisted and the topic is not, the error is [ErrNotPersisted].
func (c *Client) EnsureTopic(ctx context.Context, stream, name string, t TopicConfig) (*wire.TopicDetails, error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	created := doubt{code: wire.CodeCreateTopic}
	for {
		d, err := c.Topic(ctx, stream, name)
		if errors.Is(err, ErrNotFound) {
			d, err = c.CreateTopic(ctx, stream, name, t)
		}
		if errors.Is(err, ErrNotFound) { // the stream
			if _, err = c.CreateStream(ctx, stream); err == nil {
				continue
			}
		}
		if lost, ok := errors.AsType[*OutcomeUnknownError](err); ok {
			created.raise(lost.Cause)
			err = sleep(ctx, resendPause)
		} else if errors.Is(err, ErrAlreadyExists) || errors.Is(err, wire.ErrRequestAlreadyApplied) {
			err = sleep(ctx, resendPause) // another client may have created it concurrently, which this node may not know yet
		} else if err == nil && t.persisted() && d.Durability() != wire.DurabilityPersisted {
			return nil, fmt.Errorf("ensure topic %s of stream %s: %w", name, stream, ErrNotPersisted)
		} else if err == nil || created.cause == nil {
			return d, err
		}
		if err != nil {
			return nil, fmt.Errorf("ensure topic %s of stream %s: %w", name, stream, created.failure(joinCause(err, created.cause)))
		}
	}
}

// UpdateTopic renames a topic and changes the given options.
func (c *Client) UpdateTopic(ctx context.Context, stream, topic, name string, options wire.Options) error {
	return c.metadata(ctx, &wire.UpdateTopic{Stream: ident(stream), Topic: ident(topic), Name: name, Options: options})
}

// SetWriteCaching turns [TopicConfig.WriteCaching] on or off for a topic, which may be in use. It returns once the change is in effect.
// Whippet servers only.
func (c *Client) SetWriteCaching(ctx context.Context, stream, topic string, on bool) error {
	t, err := c.KafkaTopicOf(ctx, stream, topic)
	if err != nil {
		return err
	}
	set := wire.ConfigChange{Op: wire.ConfigSet, Name: wire.OptWriteCaching, Value: strconv.FormatBool(on)}
	_, err = c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{Name: t.Name, Configs: []wire.ConfigChange{set}})
	return err
}

// DeleteTopic deletes a topic and its messages.
func (c *Client) DeleteTopic(ctx context.Context, stream, topic string) error {
	return c.metadata(ctx, &wire.DeleteTopic{Stream: ident(stream), Topic: ident(topic)})
}

// PurgeTopic deletes the messages of a topic, up to the first one of an open transaction. Offsets continue.
func (c *Client) PurgeTopic(ctx context.Context, stream, topic string) error {
	return c.metadata(ctx, &wire.PurgeTopic{Stream: ident(stream), Topic: ident(topic)})
}

// CreatePartitions adds partitions to a topic.
func (c *Client) CreatePartitions(ctx context.Context, stream, topic string, count uint32) error {
	return c.metadata(ctx, &wire.CreatePartitions{Stream: ident(stream), Topic: ident(topic), PartitionsCount: count})
}

// DeletePartitions deletes the partitions with the highest IDs.
func (c *Client) DeletePartitions(ctx context.Context, stream, topic string, count uint32) error {
	return c.metadata(ctx, &wire.DeletePartitions{Stream: ident(stream), Topic: ident(topic), PartitionsCount: count})
}

// DeleteSegments deletes the oldest sealed segments of a partition.
func (c *Client) DeleteSegments(ctx context.Context, stream, topic string, partition, count uint32) error {
	return c.metadata(ctx, &wire.DeleteSegments{Stream: ident(stream), Topic: ident(topic), PartitionID: partition, SegmentsCount: count})
}

// FlushUnsavedBuffer returns once all previously acknowledged messages of a partition are on the disks of a quorum, whatever the value of
// fsync. Servers other than Whippet return ErrFeatureUnavailable.
func (c *Client) FlushUnsavedBuffer(ctx context.Context, stream, topic string, partition uint32, fsync bool) error {
	_, err := c.read(ctx, &wire.FlushUnsavedBuffer{Stream: ident(stream), Topic: ident(topic), PartitionID: partition, Fsync: fsync},
		needSession)
	return err
}

// User returns a user, or ErrNotFound.
func (c *Client) User(ctx context.Context, user string) (*wire.UserDetails, error) {
	return find(ctx, c, &wire.GetUser{User: ident(user)}, new(wire.UserDetails))
}

// Users lists the users.
func (c *Client) Users(ctx context.Context) ([]wire.User, error) {
	r, err := get(ctx, c, &wire.GetUsers{}, new(wire.Users))
	if err != nil {
		return nil, err
	}
	return r.Users, nil
}

// CreateUser creates a user.
func (c *Client) CreateUser(ctx context.Context, user wire.CreateUser) (*wire.UserDetails, error) {
	return change(ctx, c, &user, new(wire.UserDetails))
}

// UpdateUser renames a user or changes its status; nil leaves a field unchanged. If the client renames its own user, it uses the new name
// for reconnects.
func (c *Client) UpdateUser(ctx context.Context, user string, name *string, status *wire.UserStatus) error {
	q := &wire.UpdateUser{User: ident(user), Username: name, Status: status}
	if name == nil {
		return c.metadata(ctx, q)
	}
	return c.changeUser(ctx, q.User, q, func(own *credentials) { own.username = *name })
}

// LinkUser lets a source log in as an existing user: [wire.SourceCertificate], or the URL of a trusted issuer. Whippet servers only.
func (c *Client) LinkUser(ctx context.Context, user, source string) error {
	options := wire.Options{{Key: wire.OptionLink, Value: wire.StringValue(source)}}
	return c.metadata(ctx, &wire.UpdateUser{User: ident(user), Options: options})
}

// UnlinkUser undoes [Client.LinkUser]. A user without a password must keep one source.
func (c *Client) UnlinkUser(ctx context.Context, user, source string) error {
	options := wire.Options{{Key: wire.OptionUnlink, Value: wire.StringValue(source)}}
	return c.metadata(ctx, &wire.UpdateUser{User: ident(user), Options: options})
}

// DeleteUser deletes a user.
func (c *Client) DeleteUser(ctx context.Context, user string) error {
	return c.metadata(ctx, &wire.DeleteUser{User: ident(user)})
}

// UpdatePermissions replaces a user's permissions; nil removes them.
func (c *Client) UpdatePermissions(ctx context.Context, user string, p *wire.Permissions) error {
	return c.metadata(ctx, &wire.UpdatePermissions{User: ident(user), Permissions: p})
}

// ChangePassword sets a user's password, and ends the logins that used the old one. If the client changes its own password, it continues
// with the new one. Changing another user's password also deletes that user's access tokens; the root user may then leave current empty.
func (c *Client) ChangePassword(ctx context.Context, user, current, next string) error {
	q := &wire.ChangePassword{User: ident(user), CurrentPassword: current, NewPassword: next}
	return c.changeUser(ctx, q.User, q, func(own *credentials) { own.password = next })
}

// Tokens lists the caller's personal access tokens, without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]wire.Token, error) {
	r, err := get(ctx, c, &wire.GetPersonalAccessTokens{}, new(wire.Tokens))
	if err != nil {
		return nil, err
	}
	return r.Tokens, nil
}

// CreateToken creates a personal access token and returns its secret. With an expiry of 0 the token never expires.
func (c *Client) CreateToken(ctx context.Context, name string, expiry time.Duration) (string, error) {
	req := &wire.CreatePersonalAccessToken{Name: name, Expiry: uint64(max(expiry, 0).Microseconds())}
	r, err := change(ctx, c, req, new(wire.RawToken))
	if err != nil {
		return "", err
	}
	return r.Token, nil
}

// DeleteToken deletes a personal access token.
func (c *Client) DeleteToken(ctx context.Context, name string) error {
	return c.metadata(ctx, &wire.DeletePersonalAccessToken{Name: name})
}

// ConsumerGroup returns a consumer group, or ErrNotFound.
func (c *Client) ConsumerGroup(ctx context.Context, stream, topic, group string) (*wire.GroupDetails, error) {
	return find(ctx, c, &wire.GetConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)}, new(wire.GroupDetails))
}

// ConsumerGroups lists the consumer groups of a topic.
func (c *Client) ConsumerGroups(ctx context.Context, stream, topic string) ([]wire.Group, error) {
	r, err := get(ctx, c, &wire.GetConsumerGroups{Stream: ident(stream), Topic: ident(topic)}, new(wire.Groups))
	if err != nil {
		return nil, err
	}
	return r.Groups, nil
}

// CreateConsumerGroup creates a consumer group.
func (c *Client) CreateConsumerGroup(ctx context.Context, stream, topic, name string) (*wire.GroupDetails, error) {
	return change(ctx, c, &wire.CreateConsumerGroup{Stream: ident(stream), Topic: ident(topic), Name: name}, new(wire.GroupDetails))
}

// DeleteConsumerGroup deletes a consumer group.
func (c *Client) DeleteConsumerGroup(ctx context.Context, stream, topic, group string) error {
	return c.metadata(ctx, &wire.DeleteConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)})
}

// JoinConsumerGroup adds this session to a consumer group. A [Consumer] joins automatically.
func (c *Client) JoinConsumerGroup(ctx context.Context, stream, topic, group string) error {
	return c.metadata(ctx, &wire.JoinConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)})
}

// LeaveConsumerGroup removes this session from a consumer group.
func (c *Client) LeaveConsumerGroup(ctx context.Context, stream, topic, group string) error {
	return c.metadata(ctx, &wire.LeaveConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)})
}

// SyncConsumerGroup returns the partitions assigned to this session, or ErrNotFound if it is not a member.
func (c *Client) SyncConsumerGroup(ctx context.Context, stream, topic, group string) (*wire.GroupAssignment, error) {
	return find(ctx, c, &wire.SyncConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)}, new(wire.GroupAssignment))
}

// ConsumerOffset returns a committed offset, or ErrNotFound.
func (c *Client) ConsumerOffset(ctx context.Context, consumer wire.Consumer, stream, topic string,
	partition uint32) (*wire.OffsetReply, error) {
	return c.storedOffset(ctx, consumer, ident(stream), ident(topic), partition)
}

func (c *Client) storedOffset(ctx context.Context, as wire.Consumer, stream, topic wire.Identifier,
	partition uint32) (*wire.OffsetReply, error) {
	req := &wire.GetConsumerOffset{Consumer: as, Stream: stream, Topic: topic, Partition: wire.SomePartition(partition)}
	if !c.router.on.Load() {
		return find(ctx, c, req, new(wire.OffsetReply))
	}
	m := readMode{code: req.Code(), body: req.Append(nil), effect: command.EffectOf(req)}
	got, err := c.readPrimary(ctx, c.partition(ctx, stream, topic, partition), m)
	if err != nil {
		return nil, err
	}
	return found(req, got.payload, new(wire.OffsetReply))
}

// StoreConsumerOffset commits the offset of the last processed message.
func (c *Client) StoreConsumerOffset(ctx context.Context, consumer wire.Consumer, stream, topic string, partition uint32,
	offset uint64) error {
	return c.storeOffset(ctx, consumer, ident(stream), ident(topic), partition, offset, 0)
}

// storeOffset stores an offset; generation is that of a group, in which its message was polled, or 0.
func (c *Client) storeOffset(ctx context.Context, as wire.Consumer, stream, topic wire.Identifier, partition uint32,
	offset, generation uint64) error {
	return c.progress(ctx, as, stream, topic, partition, &wire.StoreConsumerOffset{
		Consumer: as, Stream: stream, Topic: topic, Partition: wire.SomePartition(partition), Offset: offset, Ack: wire.AckQuorum,
		Generation: generation,
	})
}

// DeleteConsumerOffset deletes a committed offset.
func (c *Client) DeleteConsumerOffset(ctx context.Context, consumer wire.Consumer, stream, topic string, partition uint32) error {
	s, t := ident(stream), ident(topic)
	return c.progress(ctx, consumer, s, t, partition, &wire.DeleteConsumerOffset{
		Consumer: consumer, Stream: s, Topic: t, Partition: wire.SomePartition(partition), Ack: wire.AckQuorum,
	})
}

// progress writes an offset, in order with the consumer's other offset writes. The write is bound to the current topic: after an unknown
// outcome it is not retried on a topic that has replaced it.
func (c *Client) progress(ctx context.Context, consumer wire.Consumer, stream, topic wire.Identifier, partition uint32,
	req wire.Request) error {
	key := progressKey(consumer, stream, topic, partition)
	if info, err := c.topics.get(ctx, stream, topic); err == nil {
		key.stream, key.topic, key.created = info.stream, info.topic, info.created
	}
	_, _, err := c.writeAs(ctx, key, stream, topic, req)
	if isNotOwner(err) && c.catchUp(ctx, stream, topic, partition) {
		_, _, err = c.writeAs(ctx, key, stream, topic, req)
	}
	if errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) {
		return fmt.Errorf("only the member of group %v that reads partition %d may change its offset; "+
			"join the group and wait until the partition is assigned: %w", consumer.ID, partition, err)
	}
	return err
}

// get does a non-replicated request whose payload must decode.
func get[R wire.Reply](ctx context.Context, c *Client, req wire.Request, into R) (R, error) {
	var none R
	got, err := c.readCall(ctx, readOf(req), needSession)
	if err == nil {
		_, err = decode(req, got.payload, into)
	}
	if err == nil {
		err = got.doubt.check(into)
	}
	if err != nil {
		return none, err
	}
	return into, nil
}

// find does a read whose empty payload means "not there".
func find[R wire.Reply](ctx context.Context, c *Client, req wire.Request, into R) (R, error) {
	var none R
	payload, err := c.read(ctx, req, needSession)
	if err != nil {
		return none, err
	}
	return found(req, payload, into)
}

func found[R wire.Reply](req wire.Request, payload []byte, into R) (R, error) {
	var none R
	if len(payload) == 0 {
		return none, fmt.Errorf("%v: %w", req.Code(), ErrNotFound)
	}
	return decode(req, payload, into)
}

// change does a metadata operation with a payload. When an earlier attempt was
// applied and its reply is gone, the error is wire.ErrRequestAlreadyApplied.
func change[R wire.Reply](ctx context.Context, c *Client, req wire.Request, into R) (R, error) {
	var none R
	payload, applied, err := c.write(ctx, laneKey{kind: laneMetadata}, req)
	if err != nil {
		return none, err
	}
	if applied { // done, but what the reply said is gone: the caller has to look
		return none, fmt.Errorf("%v: %w", req.Code(), wire.ErrRequestAlreadyApplied)
	}
	return decode(req, payload, into)
}

// metadata does a metadata operation without a payload.
func (c *Client) metadata(ctx context.Context, req wire.Request) error {
	_, _, err := c.write(ctx, laneKey{kind: laneMetadata}, req)
	return err
}

func decode[R wire.Reply](req wire.Request, payload []byte, into R) (R, error) {
	if err := into.Decode(payload); err != nil {
		var none R
		return none, fmt.Errorf("%v: reply: %w: %w", req.Code(), wire.ErrInvalidFormat, err)
	}
	return into, nil
}
