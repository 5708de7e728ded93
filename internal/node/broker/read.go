package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// registerCommands adds the commands of Iggy's protocol and of the data path. Those for operators are in package admin.
func (b *Broker) registerCommands() {
	readServers := OnCluster(metadata.ActionReadServers)
	readConfiguration := OnCluster(metadata.ActionOf(acl.Cluster, acl.DescribeConfigs))
	b.Register(
		// The connection and its session
		Command{Run: Handle(capabilities), Authorize: AnyUser, Catalog: Any, mode: inline},
		Command{Run: Handle(getRoster), Authorize: AnyUser, Catalog: Any, mode: inline},
		Command{Run: Handle(describeOptions), Authorize: AnyUser, Catalog: Any, mode: inline},
		Command{Run: Handle(getMe), Authorize: AnyUser, mode: inline},
		Command{Run: Handle(attach), Authorize: ByHandler, mode: inline},
		Command{Run: Handle(ticket), Authorize: ByHandler, mode: inline},

		// The node and its users
		Command{Run: Handle(getStats), Authorize: readServers},
		// A node refuses a snapshot while it builds another, so those of one connection must take turns.
		Command{Run: Handle(getSnapshot), Authorize: readConfiguration, Catalog: Applied, Timeout: snapshotWait, mode: inline},
		Command{Run: Handle(getClient), Authorize: readServers, mode: inline},
		Command{Run: Handle(getClients), Authorize: readServers, mode: inline},
		Command{Run: Handle(getUser), Authorize: ByHandler, mode: inline},
		Command{Run: handleList(listUsers), Authorize: OnCluster(metadata.ActionReadUsers), mode: inline},
		Command{Run: Handle(getTokens), Authorize: ByHandler, mode: inline},

		// Streams and topics
		Command{Run: Handle(getStream), Authorize: ByHandler},
		Command{Run: handleList(listStreams), Authorize: ByHandler},
		Command{Run: withPages(Handle(getTopic), listPartitions), Authorize: ByHandler},
		Command{Run: handleList(listTopics), Authorize: ByHandler},
		Command{Run: Handle(identifyTopic), Authorize: ByHandler, mode: inline},
		Command{Run: Handle(flushPartition), Authorize: ByHandler},
		Command{Run: Handle(restoreMessages), Authorize: (*Access).RequireBackup, mode: inline},

		// Consumers. The first three detach themselves once they have used the connection's state.
		Command{Run: Handle(routePoll), Authorize: ByHandler, mode: inline},
		Command{Run: Handle(routeOffset), Authorize: ByHandler, mode: inline},
		Command{Run: Handle(readOffset), Authorize: ByHandler, Catalog: Applied, mode: inline},
		Command{Run: Handle(getGroup), Authorize: ByHandler, mode: inline},
		Command{Run: handleList(listGroups), Authorize: ByHandler, mode: inline},
		Command{Run: Handle(syncGroup), Authorize: AnyUser, mode: inline},

		// Workers of queues
		Command{Run: Handle(receiveMessages), Authorize: ByHandler, mode: unlimited},
		Command{Run: Handle(acknowledgeMessages), Authorize: ByHandler, Explain: ExplainQueueError, Refusal: refuseDeliveries, mode: unlimited},

		// Transactors
		Command{Run: Handle(initTransactor), Authorize: ByHandler},
		Command{Run: Handle(commitTransaction), Authorize: ByHandler},
		Command{Run: Handle(resolveTransaction), Authorize: ByHandler},
	)
}

func describeOptions(_ context.Context, _ *Access, m *wire.DescribeOptions) (wire.Reply, error) {
	var catalog wire.OptionCatalog
	if m.Scope == wire.ScopeTopic {
		catalog = wire.TopicCatalog(wire.DefaultTopicOptions())
	}
	return &catalog, nil
}

// details describes a connection, with its groups when asked.
func (c *Conn) details(groups bool) wire.ClientDetails {
	d := wire.ClientDetails{Client: wire.Client{
		ID: c.id, UserID: wire.NoUser, Transport: c.peer.Transport, Address: c.peer.Address.String(),
	}}
	bound := c.bound.Load()
	if bound == nil {
		return d
	}
	d.UserID = bound.user
	memberships := c.b.cfg.Metadata.Memberships(bound.client)
	d.ConsumerGroupsCount = uint32(len(memberships) + len(c.kafkaGroups()))
	if groups {
		d.Groups = memberships
	}
	return d
}

func getMe(_ context.Context, a *Access, _ *wire.GetMe) (wire.Reply, error) {
	d := a.c.details(true)
	return &d, nil
}

func getClient(_ context.Context, a *Access, m *wire.GetClient) (wire.Reply, error) {
	a.c.b.mu.RLock()
	other := a.c.b.conns[m.ClientID]
	a.c.b.mu.RUnlock()
	if other == nil {
		return nil, nil
	}
	d := other.details(true)
	return &d, nil
}

func getClients(_ context.Context, a *Access, _ *wire.GetClients) (wire.Reply, error) {
	var list wire.Clients
	for _, other := range a.c.b.connections() {
		list.Clients = append(list.Clients, other.details(false).Client)
	}
	return &list, nil
}

// topic describes a topic and, when asked, its partitions, after Router.AwaitStats.
func (b *Broker) topic(t *metadata.Topic, partitions bool) (wire.TopicDetails, error) {
	d := wire.TopicDetails{Topic: b.cfg.Metadata.Catalog().TopicEntry(t)}
	for _, mp := range t.Partitions {
		st, err := b.partition(t, mp).Stats()
		if err != nil {
			return d, err
		}
		d.SizeBytes += st.Bytes
		d.MessagesCount += st.Messages
		if partitions {
			d.Partitions = append(d.Partitions, wire.Partition{
				ID: mp.ID, CreatedAt: mp.CreatedAt, SegmentsCount: st.Segments,
				CurrentOffset: st.CurrentOffset, SizeBytes: st.Bytes, MessagesCount: st.Messages,
			})
		}
	}
	return d, nil
}

func getStream(ctx context.Context, a *Access, m *wire.GetStream) (wire.Reply, error) {
	s := a.Catalog.Stream(m.Stream)
	if s == nil {
		return nil, nil
	}
	if len(a.visibleTopics(s)) == 0 {
		if err := a.Require(actionDescribeStream, metadata.StreamResource(s)); err != nil {
			return nil, err
		}
	}
	described, err := a.describeStreams(ctx, []*metadata.Stream{s})
	if err != nil {
		return nil, err
	}
	return &described[0], nil
}

// identifyTopic also answers users who may only send or poll: their clients need it to notice that a topic was recreated.
func identifyTopic(_ context.Context, a *Access, m *wire.IdentifyTopic) (wire.Reply, error) {
	t, err := a.topicOrNone(metadata.ActionRoute, m.Stream, m.Topic)
	if t == nil {
		return nil, err
	}
	r := wire.TopicIdentity{StreamID: t.Stream, TopicID: t.ID, CreatedAt: t.CreatedAt, Partitions: make([]uint64, len(t.Partitions))}
	for i := range t.Partitions {
		r.Partitions[i] = t.Partitions[i].CreatedAt
	}
	return &wire.TopicIdentityWithEpoch{TopicIdentity: r, Epoch: max(t.Created, t.Purged), Compacted: t.Kafka.Compacted()}, nil
}

func getTopic(ctx context.Context, a *Access, m *wire.GetTopic) (wire.Reply, error) {
	t, err := a.topicOrNone(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if t == nil {
		return nil, err
	}
	return a.describePartitions(ctx, t)
}

// describePartitions describes a topic with its partitions.
func (a *Access) describePartitions(ctx context.Context, t *metadata.Topic) (wire.Reply, error) {
	for _, mp := range t.Partitions {
		a.c.b.partition(t, mp).PrioritizeStart()
	}
	if err := a.c.b.cfg.Router.AwaitStats(ctx, slices.Values([]*metadata.Topic{t})); err != nil {
		return nil, err
	}
	d, err := a.describeTopic(t, true)
	if err != nil {
		return nil, err
	}
	return &d, nil
}

func getStats(ctx context.Context, a *Access, _ *wire.GetStats) (wire.Reply, error) {
	c, cat := a.c, a.Catalog
	if err := c.b.cfg.Router.AwaitStats(ctx, cat.Topics()); err != nil {
		return nil, err
	}
	kafkaGroups, err := c.b.cfg.Router.KafkaGroupCount(ctx)
	if err != nil {
		return nil, err
	}
	st := c.b.processStats(cat)
	st.ConsumerGroupsCount += kafkaGroups
	for t, mp := range cat.Partitions() {
		p, err := c.b.partition(t, mp).Stats()
		if err != nil {
			return nil, err
		}
		addPartition(&st, p.Stats)
	}
	return &st, nil
}

// flushPartition answers 102. Acknowledged messages are already in the file, so a flush without fsync does the same as one with it.
func flushPartition(ctx context.Context, a *Access, m *wire.FlushUnsavedBuffer) (wire.Reply, error) {
	_, part, err := a.caller().resolvePartition(metadata.ActionSend, m.Stream, m.Topic, m.PartitionID)
	if err != nil {
		return nil, err
	}
	if !part.AwaitStart(ctx, partitionWait) {
		return nil, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	return nil, a.c.b.cfg.Router.Flush(ctx, part)
}
