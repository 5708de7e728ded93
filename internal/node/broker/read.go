package broker

import (
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// read is a row of the table of non-replicated commands. Some of them change state: see command.EffectOf.
type read struct {
	run func(*Conn, *binding, wire.Request) (wire.Reply, error)
	// anyPosition commands do not wait for the connection's metadata position.
	anyPosition bool
}

// row makes one of a method that answers a request.
func row[Q wire.Request](run func(*Conn, *binding, Q) (wire.Reply, error), anyPosition bool) read {
	return read{func(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) { return run(c, bound, q.(Q)) }, anyPosition}
}

// ServesRead reports whether Get answers a command.
func ServesRead(code wire.Code) bool { return lookup(code).run != nil }

// Get answers a non-replicated request other than a poll. No reply and no error is an empty answer.
func (c *Conn) Get(q wire.Request) (wire.Reply, error) {
	bound, err := c.session()
	if err != nil {
		return nil, err
	}
	if code := q.Code(); code != wire.CodeSyncConsumerGroup && code != wire.CodeGetConsumerOffset {
		c.quiet.reset() // the two are what clients ask beside their polls
	}
	cmd, pinned := lookup(q.Code()), bound.withPins(c.pins)
	switch {
	case cmd.run == nil:
		return nil, wire.ErrFeatureUnavailable
	case !cmd.anyPosition && !c.caughtUp(c.watermark.Load()):
		return nil, wire.ErrTransientNotAccepted
	case c.b.cfg.Metadata.Catalog().CheckPins(c.pins) != nil: // a command that changes something checks them again when it does
		return nil, wire.ErrStalePin
	case asksOthers(q.Code()):
		return c.Detached.read(func() (wire.Reply, error) { return cmd.run(c, pinned, q) })
	}
	return cmd.run(c, pinned, q)
}

// lookup is the table: one row and one method per command.
func lookup(code wire.Code) read {
	switch code {
	case wire.CodeGetStats:
		return row((*Conn).getStats, false)
	case wire.CodeGetSnapshot:
		return row((*Conn).getSnapshot, true)
	case wire.CodeGetClusterMetadata:
		return row((*Conn).getRoster, true)
	case wire.CodeDescribeOptions:
		return row((*Conn).describeOptions, true)
	case wire.CodeAttachConsumerSession:
		return row((*Conn).attach, false)
	case wire.CodeGetMe:
		return row((*Conn).getMe, false)
	case wire.CodeGetClient:
		return row((*Conn).getClient, false)
	case wire.CodeGetClients:
		return row((*Conn).getClients, false)
	case wire.CodeGetPollRouting:
		return row((*Conn).routePoll, false)
	case wire.CodeGetConsumerOffsetRouting:
		return row((*Conn).routeOffset, false)
	case wire.CodeGetConsumerOffset:
		return row((*Conn).readOffset, true)
	case wire.CodeFlushUnsavedBuffer:
		return row((*Conn).flushPartition, false)
	case wire.CodeGetStream:
		return row((*Conn).getStream, false)
	case wire.CodeGetStreams:
		return row((*Conn).getStreams, false)
	case wire.CodeGetTopic:
		return row((*Conn).getTopic, false)
	case wire.CodeIdentifyTopic:
		return row((*Conn).identifyTopic, false)
	case wire.CodeGetTopics:
		return row((*Conn).getTopics, false)
	case wire.CodeGetUser:
		return row((*Conn).getUser, false)
	case wire.CodeGetUsers:
		return row((*Conn).getUsers, false)
	case wire.CodeGetPersonalAccessTokens:
		return row((*Conn).getTokens, false)
	case wire.CodeGetConsumerGroup:
		return row((*Conn).getGroup, false)
	case wire.CodeGetConsumerGroups:
		return row((*Conn).getGroups, false)
	case wire.CodeSyncConsumerGroup:
		return row((*Conn).syncGroup, false)
	case wire.CodeCapabilities:
		return row((*Conn).capabilities, true)
	case wire.CodeTicket:
		return row((*Conn).ticket, false)
	case wire.CodeTransferLeader:
		return row((*Conn).transferLeader, false)
	case wire.CodeGetPlacement:
		return row(getPlacement, false)
	case wire.CodeGetTopicPlacement:
		return row(getTopicPlacement, false)
	case wire.CodeMoveReplica, wire.CodeRemoveNode, wire.CodeDiscardPartition:
		return row(changePlacement, false)
	case wire.CodeRecoverPartition:
		return row(recoverPartition, false)
	case wire.CodeGetKafkaTopics:
		return row(getKafkaTopics, false)
	case wire.CodeConfigureKafkaTopic:
		return row(configureKafkaTopic, false)
	case wire.CodeDeleteRecords:
		return row(deleteRecords, false)
	case wire.CodeGetClusterInfo:
		return row(getClusterInfo, false)
	case wire.CodeGetHolders:
		return row((*Conn).holders, false)
	case wire.CodeListTransactions, wire.CodeDescribeTransaction, wire.CodeAbortTransaction, wire.CodeGetBlockedPartitions,
		wire.CodeDeleteTransactionalID:
		return row(transactionAdminCommand, false)
	case wire.CodeGetKafkaGroup, wire.CodeSetKafkaOffsets, wire.CodeDeleteKafkaGroup:
		return row(kafkaGroupCommand, false)
	case wire.CodeDescribeKafkaGroups:
		return row(describeKafkaGroups, false)
	case wire.CodeSeekKafkaGroup, wire.CodeRemoveKafkaGroup:
		return row(changeKafkaGroup, false)
	case wire.CodeListACLs, wire.CodeCreateACLs, wire.CodeDeleteACLs, wire.CodeCheckAccess:
		return row(aclCommand, false)
	case wire.CodeListQuotas:
		return row(listQuotasCommand, false)
	case wire.CodeAlterQuotas:
		return row(alterQuotasCommand, false)
	case wire.CodeGetObjectStore:
		return row(getObjectStore, false)
	case wire.CodeGetScrub:
		return row(getScrub, false)
	case wire.CodeStartScrub:
		return row(startScrub, false)
	case wire.CodeGetTieredTopics:
		return row(getTieredTopics, false)
	case wire.CodeGetTieredTopic:
		return row(getTieredTopic, false)
	case wire.CodeVerifyTier:
		return row(verifyTier, false)
	case wire.CodeClaimObjectStore:
		return row(claimObjectStore, false)
	case wire.CodeGiveUpObject:
		return row(giveUpObject, false)
	case wire.CodeGetMirrors, wire.CodePutMirror, wire.CodeControlMirror, wire.CodeVerifyMirror:
		return row(mirrorCommand, false)
	case wire.CodeReceiveMessages:
		return row(receiveMessages, false)
	case wire.CodeAcknowledgeMessages:
		return row(acknowledgeMessages, false)
	case wire.CodeGetQueues, wire.CodePutQueue, wire.CodeResetQueue, wire.CodeDeleteQueue:
		return row(queueCommand, false)
	case wire.CodeGetPin:
		return row(getPin, false)
	case wire.CodeGetConnections:
		return row(getConnections, false)
	case wire.CodeInitTransactor, wire.CodeCommitTransaction, wire.CodeResolveTransaction:
		return row(transactorCommand, false)
	case wire.CodeGetLags:
		return row((*Conn).lags, false)
	case wire.CodeClusterStatus:
		return row((*Conn).clusterStatus, false)
	case wire.CodeExportCatalog:
		return row((*Conn).exportCatalog, false)
	case wire.CodeRestoreUser:
		return row((*Conn).restoreUser, false)
	case wire.CodeRestoreTopic:
		return row((*Conn).restoreTopic, false)
	case wire.CodeRestoreQueue:
		return row(restoreQueue, false)
	case wire.CodeExportQueueProgress:
		return row(exportQueueProgress, false)
	case wire.CodeRestoreQueueProgress:
		return row(restoreQueueProgress, false)
	case wire.CodeGetImportTarget:
		return row(getImportTarget, false)
	case wire.CodeImportObjects:
		return row(importObjects, false)
	case wire.CodeRestoreMessages:
		return row((*Conn).restoreMessages, false)
	case wire.CodeGetNodeActivity:
		return row((*Conn).nodeActivity, false)
	case wire.CodeGetTopicActivity:
		return row((*Conn).topicActivity, false)
	}
	return read{}
}

func (c *Conn) getRoster(_ *binding, _ *wire.GetClusterMetadata) (wire.Reply, error) {
	roster := c.roster()
	return &roster, nil
}

func (c *Conn) describeOptions(_ *binding, m *wire.DescribeOptions) (wire.Reply, error) {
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

func (c *Conn) getMe(_ *binding, _ *wire.GetMe) (wire.Reply, error) {
	d := c.details(true)
	return &d, nil
}

func (c *Conn) getClient(bound *binding, m *wire.GetClient) (wire.Reply, error) {
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	c.b.mu.RLock()
	other := c.b.conns[m.ClientID]
	c.b.mu.RUnlock()
	if other == nil {
		return nil, nil
	}
	d := other.details(true)
	return &d, nil
}

func (c *Conn) getClients(bound *binding, _ *wire.GetClients) (wire.Reply, error) {
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	var list wire.Clients
	for _, other := range c.b.connections() {
		list.Clients = append(list.Clients, other.details(false).Client)
	}
	return &list, nil
}

// topic describes a topic and, when asked, its partitions, after Router.AwaitStats.
func (b *Broker) topic(t *metadata.Topic, partitions bool) (wire.TopicDetails, error) {
	d := wire.TopicDetails{Topic: wire.Topic{
		ID: t.ID, CreatedAt: t.CreatedAt, PartitionsCount: uint32(len(t.Partitions)), MessageExpiry: t.Config.MessageExpiry,
		Compression: t.Config.Compression, MaxTopicSize: t.Config.MaxTopicSize, Name: t.Name, Options: t.Options(), Derived: t.Derived,
	}}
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

func (c *Conn) getStream(bound *binding, m *wire.GetStream) (wire.Reply, error) {
	a := c.caller(bound.user)
	s := a.cat.Stream(m.Stream)
	if s == nil {
		return nil, nil
	}
	d, err := a.describeStream(metadata.RuleReadStream, s)
	if err != nil {
		return nil, err
	}
	return &d, nil
}

func (c *Conn) getStreams(bound *binding, _ *wire.GetStreams) (wire.Reply, error) {
	a := c.caller(bound.user)
	topics, err := a.listTopics(metadata.RuleReadStreams, metadata.AllStreams(), a.cat.Topics())
	if err == nil {
		err = c.b.cfg.Router.AwaitStats(c.ctx, slices.Values(topics))
	}
	if err != nil {
		return nil, err
	}
	var list wire.Streams
	all := a.may(metadata.Action{Rule: metadata.RuleReadStreams}, metadata.AllStreams())
	for s := range a.cat.Streams() {
		n := 0
		for n < len(topics) && topics[n].Stream == s.ID {
			n++
		}
		d, err := a.describeTopics(s, topics[:n])
		if err != nil {
			return nil, err
		}
		if topics = topics[n:]; all || n > 0 {
			list.Streams = append(list.Streams, d.Stream)
		}
	}
	return &list, nil
}

// identifyTopic also answers users who may only send or poll: their clients need it to notice that a topic was purged or recreated.
func (c *Conn) identifyTopic(bound *binding, m *wire.IdentifyTopic) (wire.Reply, error) {
	t, err := c.caller(bound.user).topicOrNone(metadata.ActionRoute, m.Stream, m.Topic)
	if t == nil {
		return nil, err
	}
	r := wire.TopicIdentity{StreamID: t.Stream, TopicID: t.ID, CreatedAt: t.CreatedAt, Partitions: make([]uint64, len(t.Partitions))}
	for i := range t.Partitions {
		r.Partitions[i] = t.Partitions[i].CreatedAt
	}
	return &wire.TopicIdentityWithEpoch{TopicIdentity: r, Epoch: max(t.Created, t.Purged), Compacted: t.Kafka.Compacted()}, nil
}

func (c *Conn) getTopic(bound *binding, m *wire.GetTopic) (wire.Reply, error) {
	a := c.caller(bound.user)
	t, err := a.topicOrNone(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if t == nil {
		return nil, err
	}
	for _, mp := range t.Partitions {
		c.b.partition(t, mp).PrioritizeStart()
	}
	if err := c.b.cfg.Router.AwaitStats(c.ctx, slices.Values([]*metadata.Topic{t})); err != nil {
		return nil, err
	}
	d, err := a.describeTopic(t, true)
	if err != nil {
		return nil, err
	}
	return &d, nil
}

func (c *Conn) getTopics(bound *binding, m *wire.GetTopics) (wire.Reply, error) {
	a := c.caller(bound.user)
	s := a.cat.Stream(m.Stream)
	if s == nil {
		return &wire.Topics{}, nil
	}
	d, err := a.describeStream(metadata.RuleReadTopics, s)
	if err != nil {
		return nil, err
	}
	return &wire.Topics{Topics: d.Topics}, nil
}

func (c *Conn) getStats(bound *binding, _ *wire.GetStats) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	if err := c.b.cfg.Router.AwaitStats(c.ctx, cat.Topics()); err != nil {
		return nil, err
	}
	kafkaGroups, err := c.b.cfg.Router.KafkaGroupCount(c.ctx)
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
