package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// NoPartitions asks for a topic without partitions, which are added later.
const NoPartitions = math.MaxUint32

// TopicConfig describes a topic to be made. What is left out is the server's default.
type TopicConfig struct {
	Partitions uint32 // 0 = 1; see NoPartitions
	// Expiry is how long messages are kept, MaxSize how many bytes of them.
	Expiry  time.Duration
	MaxSize uint64
	// Persisted: a send is acknowledged when a majority has flushed it to disk, not
	// when a majority has it.
	Persisted bool
	// ReplicationFactor is the number of nodes that hold each partition. To change it later, update the
	// topic's option "replication_factor"; a uint32 value of 0 restores the default.
	ReplicationFactor uint32
	// Compacted keeps only the newest message of each key. Expiry and MaxSize still apply if they are set.
	Compacted bool
	// ServerCompression makes the server compress the batches that arrive plain. To change it later, update [wire.OptCompressionType].
	ServerCompression Compression
	// Options are further options by key; [Client.DescribeOptions] lists them.
	Options wire.Options
}

func (t *TopicConfig) partitions() uint32 {
	if t.Partitions == NoPartitions {
		return 0
	}
	return max(t.Partitions, 1)
}

func (t *TopicConfig) options() wire.Options {
	o := t.Options.Clone()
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
	return o
}

// Ping asks for a sign of life and tells how long it took. It works without a
// session.
func (c *Client) Ping(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	_, err := c.read(ctx, &wire.Ping{}, anySession)
	return time.Since(start), err
}

// Stats reads the server's statistics.
func (c *Client) Stats(ctx context.Context) (*wire.Stats, error) {
	return get(ctx, c, &wire.GetStats{}, new(wire.Stats))
}

// Snapshot reads an archive of diagnostic files, a ZIP.
func (c *Client) Snapshot(ctx context.Context, compression wire.SnapshotCompression, types ...wire.SnapshotType) ([]byte, error) {
	s, err := get(ctx, c, &wire.GetSnapshot{Compression: compression, Types: types}, new(wire.Snapshot))
	if err != nil {
		return nil, err
	}
	return s.ZIP, nil
}

// ClusterMetadata reads the roster of the cluster.
func (c *Client) ClusterMetadata(ctx context.Context) (*wire.Roster, error) {
	return get(ctx, c, &wire.GetClusterMetadata{}, new(wire.Roster))
}

// ClusterStatus reads the state of the nodes and, when groups is set, of every
// replicated group. Whippet servers only.
func (c *Client) ClusterStatus(ctx context.Context, groups bool) (*wire.ClusterStatusReply, error) {
	req := &wire.ClusterStatus{}
	if groups {
		req.Flags = wire.ClusterStatusGroups
	}
	return get(ctx, c, req, new(wire.ClusterStatusReply))
}

// NodeActivity reads what all nodes count. Whippet servers only.
func (c *Client) NodeActivity(ctx context.Context) (*wire.NodeActivities, error) {
	return get(ctx, c, &wire.GetNodeActivity{}, new(wire.NodeActivities))
}

// TopicActivity reads what moves in the topics that the user has any right to.
// Whippet servers only.
func (c *Client) TopicActivity(ctx context.Context) ([]wire.StreamActivity, error) {
	a, err := get(ctx, c, &wire.GetTopicActivity{}, new(wire.TopicActivities))
	if err != nil {
		return nil, err
	}
	return a.Streams, nil
}

// Holders reads which consumers keep messages of a topic that would have been
// removed otherwise. Whippet servers only.
func (c *Client) Holders(ctx context.Context, stream, topic string) ([]wire.Holder, error) {
	h, err := get(ctx, c, &wire.GetHolders{Stream: ident(stream), Topic: ident(topic)}, new(wire.Holders))
	if err != nil {
		return nil, err
	}
	return h.Holders, nil
}

// Lags reads how far the consumers of a topic are: every group, and the single
// consumers that have an offset stored. Whippet servers only.
func (c *Client) Lags(ctx context.Context, stream, topic string) ([]wire.Lag, error) {
	return c.lags(ctx, &wire.GetLags{Stream: ident(stream), Topic: ident(topic)})
}

// ExternalGroupLags is Lags for the external groups of a topic (wire.ConsumerExternalGroup).
func (c *Client) ExternalGroupLags(ctx context.Context, stream, topic string) ([]wire.Lag, error) {
	all, err := c.lags(ctx, &wire.GetLags{Stream: ident(stream), Topic: ident(topic), External: true})
	// An older server ignores the flag and lists the other consumers.
	return slices.DeleteFunc(all, func(l wire.Lag) bool { return l.Kind != wire.ConsumerExternalGroup }), err
}

// KafkaGroupLags is Lags for the consumer groups of Kafka clients that have committed offsets in a topic (wire.ConsumerKafkaGroup).
func (c *Client) KafkaGroupLags(ctx context.Context, stream, topic string) ([]wire.Lag, error) {
	all, err := c.lags(ctx, &wire.GetLags{Stream: ident(stream), Topic: ident(topic), Kafka: true})
	// An older server ignores the flag and lists the other consumers.
	return slices.DeleteFunc(all, func(l wire.Lag) bool { return l.Kind != wire.ConsumerKafkaGroup }), err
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

// TransferLeader moves the primary of a group. Whippet servers only.
func (c *Client) TransferLeader(ctx context.Context, req wire.TransferLeader) (*wire.TransferLeaderReply, error) {
	return get(ctx, c, &req, new(wire.TransferLeaderReply))
}

// DescribeOptions reads the catalog of options of topics, streams or users.
func (c *Client) DescribeOptions(ctx context.Context, scope wire.OptionScope) (*wire.OptionCatalog, error) {
	return get(ctx, c, &wire.DescribeOptions{Scope: scope}, new(wire.OptionCatalog))
}

// Me reads the server's view of this connection.
func (c *Client) Me(ctx context.Context) (*wire.ClientDetails, error) {
	return get(ctx, c, &wire.GetMe{}, new(wire.ClientDetails))
}

// Client reads the server's view of a connection; ErrNotFound when there is none.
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

// Stream reads a stream with its topics; ErrNotFound when there is none.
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

// CreateStream makes a stream.
func (c *Client) CreateStream(ctx context.Context, name string) (*wire.StreamDetails, error) {
	return change(ctx, c, &wire.CreateStream{Name: name}, new(wire.StreamDetails))
}

// UpdateStream renames a stream.
func (c *Client) UpdateStream(ctx context.Context, stream, name string) error {
	return c.metadata(ctx, &wire.UpdateStream{Stream: ident(stream), Name: name})
}

// DeleteStream removes a stream with its topics.
func (c *Client) DeleteStream(ctx context.Context, stream string) error {
	return c.metadata(ctx, &wire.DeleteStream{Stream: ident(stream)})
}

// PurgeStream removes all messages of a stream.
func (c *Client) PurgeStream(ctx context.Context, stream string) error {
	return c.metadata(ctx, &wire.PurgeStream{Stream: ident(stream)})
}

// Topic reads a topic with its partitions; ErrNotFound when there is none.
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

// CreateTopic makes a topic.
func (c *Client) CreateTopic(ctx context.Context, stream, name string, t TopicConfig) (*wire.TopicDetails, error) {
	req := &wire.CreateTopic{Stream: ident(stream), Name: name, PartitionsCount: t.partitions(), Options: t.options()}
	return change(ctx, c, req, new(wire.TopicDetails))
}

// EnsureTopic makes a topic, with its stream, unless it exists. One that exists stays as
// it is; the details say what it has.
func (c *Client) EnsureTopic(ctx context.Context, stream, name string, t TopicConfig) (*wire.TopicDetails, error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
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
		// Somebody else may have made it meanwhile, which this node may not know yet.
		if !errors.Is(err, ErrAlreadyExists) && !errors.Is(err, wire.ErrRequestAlreadyApplied) {
			return d, err
		}
		if err := sleep(ctx, replayPause); err != nil {
			return nil, fmt.Errorf("ensure topic %s of stream %s: %w", name, stream, err)
		}
	}
}

// UpdateTopic renames a topic and changes the options that are given.
func (c *Client) UpdateTopic(ctx context.Context, stream, topic, name string, options wire.Options) error {
	return c.metadata(ctx, &wire.UpdateTopic{Stream: ident(stream), Topic: ident(topic), Name: name, Options: options})
}

// DeleteTopic removes a topic with its messages.
func (c *Client) DeleteTopic(ctx context.Context, stream, topic string) error {
	return c.metadata(ctx, &wire.DeleteTopic{Stream: ident(stream), Topic: ident(topic)})
}

// PurgeTopic removes the messages and stored offsets of a topic.
func (c *Client) PurgeTopic(ctx context.Context, stream, topic string) error {
	return c.metadata(ctx, &wire.PurgeTopic{Stream: ident(stream), Topic: ident(topic)})
}

// CreatePartitions adds partitions to a topic.
func (c *Client) CreatePartitions(ctx context.Context, stream, topic string, count uint32) error {
	return c.metadata(ctx, &wire.CreatePartitions{Stream: ident(stream), Topic: ident(topic), PartitionsCount: count})
}

// DeletePartitions removes the partitions with the highest ids.
func (c *Client) DeletePartitions(ctx context.Context, stream, topic string, count uint32) error {
	return c.metadata(ctx, &wire.DeletePartitions{Stream: ident(stream), Topic: ident(topic), PartitionsCount: count})
}

// DeleteSegments removes the oldest sealed segments of a partition.
func (c *Client) DeleteSegments(ctx context.Context, stream, topic string, partition, count uint32) error {
	return c.metadata(ctx, &wire.DeleteSegments{Stream: ident(stream), Topic: ident(topic), PartitionID: partition, SegmentsCount: count})
}

// FlushUnsavedBuffer returns when all messages of a partition that were acknowledged before are on the disks of a quorum, with
// fsync or without. Servers of others answer ErrFeatureUnavailable.
func (c *Client) FlushUnsavedBuffer(ctx context.Context, stream, topic string, partition uint32, fsync bool) error {
	_, err := c.read(ctx, &wire.FlushUnsavedBuffer{Stream: ident(stream), Topic: ident(topic), PartitionID: partition, Fsync: fsync},
		needSession)
	return err
}

// User reads a user; ErrNotFound when there is none.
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

// CreateUser makes a user.
func (c *Client) CreateUser(ctx context.Context, user wire.CreateUser) (*wire.UserDetails, error) {
	return change(ctx, c, &user, new(wire.UserDetails))
}

// UpdateUser renames a user or changes its status; nil leaves a field alone. A new name
// of the own user is remembered for reconnections.
func (c *Client) UpdateUser(ctx context.Context, user string, name *string, status *wire.UserStatus) error {
	err := c.metadata(ctx, &wire.UpdateUser{User: ident(user), Username: name, Status: status})
	if err == nil && name != nil {
		c.session.remember(ident(user), func(own *credentials) { own.username = *name })
	}
	return err
}

// DeleteUser removes a user.
func (c *Client) DeleteUser(ctx context.Context, user string) error {
	return c.metadata(ctx, &wire.DeleteUser{User: ident(user)})
}

// UpdatePermissions replaces a user's permissions; nil removes them.
func (c *Client) UpdatePermissions(ctx context.Context, user string, p *wire.Permissions) error {
	return c.metadata(ctx, &wire.UpdatePermissions{User: ident(user), Permissions: p})
}

// ChangePassword sets a user's password. A change of the own password is
// remembered for reconnections.
func (c *Client) ChangePassword(ctx context.Context, user, current, next string) error {
	err := c.metadata(ctx, &wire.ChangePassword{User: ident(user), CurrentPassword: current, NewPassword: next})
	if err == nil {
		c.session.remember(ident(user), func(own *credentials) { own.password = next })
	}
	return err
}

// Tokens lists the caller's personal access tokens, without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]wire.Token, error) {
	r, err := get(ctx, c, &wire.GetPersonalAccessTokens{}, new(wire.Tokens))
	if err != nil {
		return nil, err
	}
	return r.Tokens, nil
}

// CreateToken makes a personal access token and gives its secret. expiry 0 =
// never.
func (c *Client) CreateToken(ctx context.Context, name string, expiry time.Duration) (string, error) {
	req := &wire.CreatePersonalAccessToken{Name: name, Expiry: uint64(max(expiry, 0).Microseconds())}
	r, err := change(ctx, c, req, new(wire.RawToken))
	if err != nil {
		return "", err
	}
	return r.Token, nil
}

// DeleteToken removes a personal access token.
func (c *Client) DeleteToken(ctx context.Context, name string) error {
	return c.metadata(ctx, &wire.DeletePersonalAccessToken{Name: name})
}

// ConsumerGroup reads a consumer group; ErrNotFound when there is none.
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

// CreateConsumerGroup makes a consumer group.
func (c *Client) CreateConsumerGroup(ctx context.Context, stream, topic, name string) (*wire.GroupDetails, error) {
	return change(ctx, c, &wire.CreateConsumerGroup{Stream: ident(stream), Topic: ident(topic), Name: name}, new(wire.GroupDetails))
}

// DeleteConsumerGroup removes a consumer group.
func (c *Client) DeleteConsumerGroup(ctx context.Context, stream, topic, group string) error {
	return c.metadata(ctx, &wire.DeleteConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)})
}

// JoinConsumerGroup makes this session a member. [Consumer] does it by itself.
func (c *Client) JoinConsumerGroup(ctx context.Context, stream, topic, group string) error {
	return c.metadata(ctx, &wire.JoinConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)})
}

// LeaveConsumerGroup ends this session's membership.
func (c *Client) LeaveConsumerGroup(ctx context.Context, stream, topic, group string) error {
	return c.metadata(ctx, &wire.LeaveConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)})
}

// SyncConsumerGroup reads the partitions assigned to this session; ErrNotFound
// when it is not a member.
func (c *Client) SyncConsumerGroup(ctx context.Context, stream, topic, group string) (*wire.GroupAssignment, error) {
	return find(ctx, c, &wire.SyncConsumerGroup{Stream: ident(stream), Topic: ident(topic), Group: ident(group)}, new(wire.GroupAssignment))
}

// ConsumerOffset reads a stored offset; ErrNotFound when there is none.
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
	got, err := c.readPrimary(ctx, c.partition(ctx, stream, topic, partition), readMode{code: req.Code(), body: req.Append(nil)})
	if err != nil {
		return nil, err
	}
	return found(req, got.payload, new(wire.OffsetReply))
}

// StoreConsumerOffset stores an offset: that of the last message handled.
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

// DeleteConsumerOffset removes a stored offset.
func (c *Client) DeleteConsumerOffset(ctx context.Context, consumer wire.Consumer, stream, topic string, partition uint32) error {
	s, t := ident(stream), ident(topic)
	return c.progress(ctx, consumer, s, t, partition, &wire.DeleteConsumerOffset{
		Consumer: consumer, Stream: s, Topic: t, Partition: wire.SomePartition(partition), Ack: wire.AckQuorum,
	})
}

// progress does an offset write in the order of the consumer's other ones. It
// belongs to the topic that there is now: when its outcome is unknown it is not
// sent again to one that took the place of that.
func (c *Client) progress(ctx context.Context, consumer wire.Consumer, stream, topic wire.Identifier, partition uint32,
	req wire.Request) error {
	key := progressKey(consumer, stream, topic, partition)
	if info, err := c.topics.get(ctx, stream, topic); err == nil {
		key.stream, key.topic, key.created = info.stream, info.topic, info.created
	}
	_, _, err := c.writeAs(ctx, key, stream, topic, req)
	if errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) && c.catchUp(ctx, stream, topic, partition) {
		_, _, err = c.writeAs(ctx, key, stream, topic, req)
	}
	if errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) {
		return fmt.Errorf("only the member of group %v that reads partition %d may change its offset; "+
			"join the group and wait until the partition is assigned: %w", consumer.ID, partition, err)
	}
	return err
}

// get does a read whose payload must decode.
func get[R wire.Reply](ctx context.Context, c *Client, req wire.Request, into R) (R, error) {
	var none R
	payload, err := c.read(ctx, req, needSession)
	if err != nil {
		return none, err
	}
	return decode(req, payload, into)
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
