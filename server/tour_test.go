package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

// applicationCommands concern a session or move messages. All others are an operator's.
var applicationCommands = []wire.Code{
	wire.CodePing, wire.CodeLoginRegister, wire.CodeLoginRegisterWithPat, wire.CodeLogoutUser, wire.CodeCapabilities, wire.CodeTicket,
	wire.CodeAttachConsumerSession, wire.CodeGetPollRouting, wire.CodeGetConsumerOffsetRouting, wire.CodeSendMessages,
	wire.CodePollMessages, wire.CodePollMessagesOnPrimary, wire.CodeAwaitMessages, wire.CodeAwaitMessagesOnPrimary,
	wire.CodeJoinConsumerGroup, wire.CodeLeaveConsumerGroup, wire.CodeSyncConsumerGroup, wire.CodeReceiveMessages,
	wire.CodeAcknowledgeMessages, wire.CodeInitTransactor, wire.CodeCommitTransaction, wire.CodeResolveTransaction,
}

// Three equal clusters get the same commands: on the leader of all groups, on a follower, and on a node without a replica.
func TestTheNodeDoesNotMatter(t *testing.T) {
	t.Parallel()
	var onLeader []string
	for _, entry := range []int{1, 2, emptyMachine} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			r := startTour(f, tourLayout{entry: entry, primaries: 1, coordinators: 1})
			r.visitFeatures()
			r.visitLostNode()
			for _, info := range wire.Commands() {
				if !info.Legacy && !slices.Contains(applicationCommands, info.Code) && !r.succeeded[info.Code] {
					t.Errorf("%s has not succeeded: it needs a call of tour.ask", info.Name)
				}
			}
			got := slices.Concat(r.transcript, r.auditEvents(), []string{"the end"})
			if entry == 1 {
				onLeader = got
			}
			for i := range min(len(got), len(onLeader)) {
				if got[i] != onLeader[i] {
					t.Errorf("on n%d:\n%s\non the leader:\n%s", entry, got[i], onLeader[i])
				}
			}
		})
	}
}

// The topic s/t has the IDs 1/0, and one partition.
var tourStream, tourTopic = wire.Name("s"), wire.Name("t")

func (r *tour) visitFeatures() {
	r.visitTopics()
	r.visitAccess()
	r.visitGroups()
	r.visitCluster()
	r.visitQueues()
	r.visitTransactions()
	r.visitBackups()
	r.visitTiers()
	r.visitMirrors()
}

func (r *tour) write(topic string, sizes ...int) {
	r.t.Helper()
	for _, size := range sizes {
		r.must(errorOnly(r.admin.Send(r.ctx, "s", topic, wire.PartitionID(0), client.Message{Payload: make([]byte, size)})))
	}
}

func (r *tour) configure(topic string, factor uint32, configs ...string) {
	r.t.Helper()
	q := &wire.ConfigureKafkaTopic{Name: "s." + topic, Create: true, PartitionsCount: 1, ReplicationFactor: factor}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		q.Configs = append(q.Configs, wire.ConfigChange{Name: name, Value: value})
	}
	r.askTwice(q, new(wire.KafkaTopicChange), "ID")
}

func (r *tour) visitTopics() {
	s, t := tourStream, tourTopic
	r.askTwice(&wire.CreateStream{Name: "s"}, new(wire.StreamDetails))
	r.ask(&wire.UpdateStream{Stream: s, Name: "s"}, nil)
	r.askTwice(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 1}, new(wire.TopicDetails))
	r.ask(&wire.UpdateTopic{Stream: s, Topic: t, Name: "t"}, nil)
	r.ask(&wire.CreatePartitions{Stream: s, Topic: t, PartitionsCount: 1}, nil)
	r.ask(&wire.DeletePartitions{Stream: s, Topic: t, PartitionsCount: 1}, nil)
	r.ask(&wire.PurgeStream{Stream: s}, nil)
	r.ask(&wire.PurgeTopic{Stream: s, Topic: t}, nil)
	r.write("t", 1, 2, 3, 4, 5, 6, 7)
	r.ask(&wire.FlushUnsavedBuffer{Stream: s, Topic: t, Fsync: true}, nil)
	r.ask(&wire.DeleteSegments{Stream: s, Topic: t, SegmentsCount: 1}, nil)
	r.askTwice(&wire.DeleteRecords{Name: "s.t", Before: 1}, new(wire.DeletedRecords))
	r.askInVain(&wire.DeleteRecords{Name: "s.t", Before: 99}, new(wire.DeletedRecords))
	r.askInVain(&wire.DeleteRecords{Name: "none"}, new(wire.DeletedRecords))
	retain := func(topic, millis string) *wire.ConfigureKafkaTopic {
		return &wire.ConfigureKafkaTopic{Name: topic, Configs: []wire.ConfigChange{{Name: "retention.ms", Value: millis}}}
	}
	r.ask(retain("s.t", "3600000"), new(wire.KafkaTopicChange), "ID")
	preview := retain("s.t", "1800000")
	preview.DryRun, preview.Preview = true, new(wire.Preview)
	r.ask(preview, new(wire.KafkaTopicChange))
	r.askInVain(retain("s.t", "soon"), new(wire.KafkaTopicChange))
	r.askInVain(retain("none", "1"), new(wire.KafkaTopicChange))
	time.Sleep(2 * time.Second) // the statistics of other nodes' partitions expire
	r.ask(&wire.GetStreams{}, new(wire.Streams))
	r.ask(&wire.GetStream{Stream: s}, new(wire.StreamDetails))
	r.ask(&wire.GetTopics{Stream: s}, new(wire.Topics))
	r.ask(&wire.GetTopic{Stream: s, Topic: t}, new(wire.TopicDetails))
	r.ask(&wire.IdentifyTopic{Stream: s, Topic: t}, new(wire.TopicIdentity))
	r.ask(&wire.GetKafkaTopics{Select: wire.SelectByStream, Stream: s, Topic: t, Configs: true, Partitions: true}, new(wire.KafkaTopics), "ID")
	r.ask(&wire.GetPin{Object: wire.Object{Kind: wire.ObjectTopic, Stream: s, Topic: t}}, nil)
	r.ask(&wire.DescribeOptions{Scope: wire.ScopeTopic}, new(wire.OptionCatalog))
}

func (r *tour) visitAccess() {
	bob := wire.Name("bob")
	r.askTwice(&wire.CreateUser{Username: "bob", Password: "first"}, new(wire.UserDetails))
	r.ask(&wire.UpdateUser{User: bob}, nil)
	r.ask(&wire.UpdatePermissions{User: bob, Permissions: wire.RootPermissions()}, nil)
	r.askTwice(&wire.ChangePassword{User: bob, CurrentPassword: "first", NewPassword: "second"}, nil)
	r.ask(&wire.GetUser{User: bob}, new(wire.UserDetails))
	r.ask(&wire.GetUsers{}, new(wire.Users))
	r.askTwice(&wire.CreatePersonalAccessToken{Name: "token"}, new(wire.RawToken), "Token")
	r.ask(&wire.GetPersonalAccessTokens{}, new(wire.Tokens))
	r.askTwice(&wire.DeletePersonalAccessToken{Name: "token"}, nil)
	r.ask(&wire.GetUserTokens{User: bob}, new(wire.Tokens))
	r.ask(&wire.DeleteUserTokens{User: &bob}, new(wire.AccessChange))

	r.askTwice(&wire.CreateACLs{ACLs: []wire.ACL{bindingFor("topic read", acl.Deny, "*").Wire()}}, new(wire.AccessChange))
	r.askInVain(&wire.CreateACLs{ACLs: []wire.ACL{{}}}, new(wire.AccessChange))
	r.ask(&wire.ListACLs{}, new(wire.ACLs))
	r.askInVain(&wire.ListACLs{Filter: wire.ACL{Operation: "none"}}, new(wire.ACLs))
	r.ask(&wire.CheckAccess{User: "bob", Operation: "read", ResourceType: "topic", Name: "s.t"}, new(wire.AccessDecision))
	r.askInVain(&wire.CheckAccess{User: "none"}, new(wire.AccessDecision))
	r.askTwice(&wire.DeleteACLs{Filters: []wire.ACL{{}}}, new(wire.AccessChange))
	r.askInVain(&wire.DeleteACLs{Filters: []wire.ACL{{Operation: "none"}}}, new(wire.AccessChange))

	limit := func(key string) *wire.AlterQuotas {
		return &wire.AlterQuotas{Changes: []wire.QuotaChange{
			{Entity: wire.QuotaEntity{{Type: "user", Name: "bob"}}, QuotaValue: wire.QuotaValue{Key: key, Value: 1000}},
		}}
	}
	r.askTwice(limit("producer_byte_rate"), new(wire.AccessChange))
	r.askInVain(limit("none"), new(wire.AccessChange))
	r.ask(&wire.ListQuotas{}, new(wire.Quotas))
	r.askInVain(&wire.ListQuotas{Filter: wire.QuotaEntity{{Type: "none"}}}, new(wire.Quotas))
}

func (r *tour) visitGroups() {
	s, t, g := tourStream, tourTopic, wire.Name("g")
	who, p, k := wire.SingleConsumer(wire.ID(9)), wire.SomePartition(0), wire.KafkaGroupRef{Stream: s, Topic: t, Name: "k"}
	commit := &wire.SetKafkaOffsets{Group: k, Offsets: []wire.KafkaOffset{{Next: 3}}}
	r.askTwice(&wire.CreateConsumerGroup{Stream: s, Topic: t, Name: "g"}, new(wire.GroupDetails))
	r.ask(&wire.StoreConsumerOffset{Consumer: who, Stream: s, Topic: t, Partition: p, Offset: 2, Ack: wire.AckQuorum}, nil)
	r.ask(commit, nil)
	r.ask(&wire.GetConsumerGroup{Stream: s, Topic: t, Group: g}, new(wire.GroupDetails))
	r.ask(&wire.GetConsumerGroups{Stream: s, Topic: t}, new(wire.Groups))
	r.ask(&wire.GetConsumerOffset{Consumer: who, Stream: s, Topic: t, Partition: p}, new(wire.OffsetReply))
	r.ask(&wire.GetHolders{Stream: s, Topic: t}, new(wire.Holders))
	r.ask(&wire.GetLags{Stream: s, Topic: t}, new(wire.Lags))
	r.ask(&wire.GetLags{Stream: s, Topic: t, Kafka: true}, new(wire.Lags))
	r.ask(&wire.GetKafkaGroup{Group: k}, new(wire.KafkaGroup))
	r.ask(&wire.DescribeKafkaGroups{}, new(wire.KafkaGroups))
	r.ask(&wire.DescribeKafkaGroups{Name: "k"}, new(wire.KafkaGroups))
	r.ask(&wire.SeekKafkaGroup{Name: "k", To: wire.SeekEnd}, new(wire.KafkaGroupChange))
	r.askTwice(&wire.DeleteKafkaGroup{Group: k}, nil)
	r.operator.must(commit, nil)
	r.askTwice(&wire.RemoveKafkaGroup{Name: "k"}, new(wire.KafkaGroupChange))
	r.askTwice(&wire.DeleteConsumerOffset{Consumer: who, Stream: s, Topic: t, Partition: p, Ack: wire.AckQuorum}, nil)
	r.askTwice(&wire.DeleteConsumerGroup{Stream: s, Topic: t, Group: g}, nil)

	r.operator.must(commit, nil)
	member := r.kafka()
	member.want("join", heartbeatAt(member, "k", "s.t", 0), nil)
	r.askInVain(commit, nil)
	r.askInVain(&wire.SeekKafkaGroup{Name: "k", To: wire.SeekEnd}, new(wire.KafkaGroupChange))
	r.askInVain(&wire.RemoveKafkaGroup{Name: "k"}, new(wire.KafkaGroupChange))
	member.want("leave", heartbeatAt(member, "k", "s.t", -1), nil)
}

func (r *tour) kafka() *rawKafka { return newGroupMirror(r.mirrorFixture).target }

func (r *tour) visitCluster() {
	s, t := tourStream, tourTopic
	time.Sleep(2 * time.Second) // the statistics expire
	r.ask(&wire.GetMe{}, nil)
	r.ask(&wire.GetClient{ClientID: 1}, nil)
	r.ask(&wire.GetClients{}, nil)
	r.ask(&wire.GetSnapshot{Compression: wire.SnapshotStored}, nil)
	r.ask(&wire.GetStats{}, nil)
	r.ask(&wire.GetConnections{}, nil) // the operator's own differ, and so does the load that they cause
	r.ask(&wire.GetNodeActivity{}, nil)
	r.ask(&wire.GetTopicActivity{}, new(wire.TopicActivities))
	r.ask(&wire.GetClusterMetadata{}, new(wire.Roster))
	r.ask(&wire.ClusterStatus{Flags: 1}, new(wire.ClusterStatusReply), "Used|Size|Commit|Match|Preferred")
	r.ask(&wire.GetClusterInfo{Health: true, Node: "n2"}, new(wire.ClusterInfo), "ID")
	r.ask(&wire.GetPlacement{}, new(wire.Placement))
	r.ask(&wire.GetTopicPlacement{Stream: s, Topic: t}, new(wire.TopicPlacement))
	r.ask(&wire.GetScrub{}, new(wire.ScrubStatus))
	r.ask(&wire.StartScrub{Node: "n2", Rate: 1 << 20}, new(wire.ScrubStatus))
	r.ask(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: s, Topic: t, Target: "n3"}, new(wire.TransferLeaderReply))
	r.askInVain(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: s, Topic: t, Target: "n4"}, new(wire.TransferLeaderReply))
}

func (r *tour) visitQueues() {
	q := wire.QueueRef{Stream: tourStream, Topic: tourTopic, Name: "q"}
	reset := &wire.ResetQueue{QueueRef: q, QueuePosition: wire.QueuePosition{To: wire.QueueToEarliest}}
	r.askInVain(&wire.GetQueues{QueueRef: q}, new(wire.Queues))
	r.askInVain(reset, new(wire.Queues))
	r.askInVain(&wire.PutQueue{QueueRef: q, Create: true, Configs: map[string]string{"none": "1"}}, new(wire.Queues))
	r.askTwice(&wire.PutQueue{QueueRef: q, Create: true}, new(wire.Queues))
	r.ask(reset, new(wire.Queues))
	var export wire.QueueProgressExport
	r.ask(&wire.ExportQueueProgress{StreamID: 1, Queue: "q"}, &export)
	r.ask(&wire.RestoreQueueProgress{StreamID: 1, Queue: "q", Progress: export.Progress}, new(wire.Queues))
	r.askInVain(&wire.RestoreQueueProgress{StreamID: 1, Queue: "q", Progress: []byte{0xff}}, new(wire.Queues))
	worker := r.admin.Queue("s", "t", "q")
	jobs, err := worker.Receive(r.ctx, 3, time.Second)
	r.must(err)
	r.must(worker.Acknowledge(r.ctx, jobs[0].Accept()))
	r.ask(&wire.GetQueues{QueueRef: q}, new(wire.Queues))
}

// openTransaction leaves a record in s/t uncommitted.
func (r *tour) openTransaction(id string) {
	p := r.kafka().producer(id)
	p.topic = "s.t"
	p.want("produce", p.produce(12, 0, 0, "open"), nil)
}

func (r *tour) visitTransactions() {
	r.openTransaction("open")
	r.ask(&wire.ListTransactions{All: true}, new(wire.Transactions))
	r.ask(&wire.GetBlockedPartitions{}, new(wire.BlockedPartitions))
	var d wire.TransactionDetails
	deletion := func(id string) *wire.DeleteTransactionalID {
		r.ask(&wire.DescribeTransaction{ID: id}, &d)
		return &wire.DeleteTransactionalID{ID: id, Producer: wire.TransactionProducer{ID: d.ProducerID, Epoch: d.ProducerEpoch}}
	}
	r.askInVain(deletion("open"), new(wire.TransactionalIDDeletion))
	r.askInVain(&wire.AbortTransaction{ID: "open", Number: d.Number + 1}, new(wire.TransactionAbort))
	r.ask(&wire.AbortTransaction{ID: "open", Number: d.Number}, new(wire.TransactionAbort))
	r.askTwice(deletion("idle"), new(wire.TransactionalIDDeletion))
}

func (r *tour) visitBackups() {
	r.ask(&wire.ExportCatalog{}, nil) // it has salts and times
	backup, err := metadata.ReadBackup(r.running[1].Catalog().Backup())
	r.must(err)
	var export wire.PolledMessages
	r.ask(&wire.ExportMessages{StreamID: 1, Offset: 1, MaxBytes: 1, Packed: true, Gaps: true}, &export, "Records")
	r.askTwice(&wire.DeleteUser{User: wire.Name("bob")}, nil)
	r.askTwice(&wire.DeleteQueue{QueueRef: wire.QueueRef{Stream: tourStream, Topic: tourTopic, Name: "q"}}, new(wire.Queues))
	r.askTwice(&wire.DeleteTopic{Stream: tourStream, Topic: tourTopic}, nil)
	r.askTwice(&wire.DeleteStream{Stream: tourStream}, nil)

	s, t := backup.Topic(tourStream, tourTopic)
	t.Partitions[0].First = 1
	r.askTwice(&wire.RestoreUser{Entry: (&metadata.RestoreUser{User: *backup.UserByID(3)}).Append(nil)}, nil)
	r.askTwice(&wire.RestoreTopic{Entry: (&metadata.RestoreTopic{Stream: *s, Topic: t}).Append(nil)}, nil)
	r.askTwice(&wire.RestoreQueue{Entry: (&metadata.RestoreQueue{Queue: *backup.Queue("q")}).Append(nil)}, new(wire.Queues))
	offsets := []wire.RestoredOffset{{Kind: wire.ConsumerKafkaGroup, Name: "k", Offset: 1}, {Kind: wire.ConsumerQueue, Name: "q", Offset: 1}}
	r.askTwice(&wire.RestoreMessages{StreamID: 1, Records: export.Records, Offsets: offsets}, new(wire.MessagesRestored))
	r.askInVain(&wire.RestoreUser{}, nil)
	r.askInVain(&wire.RestoreTopic{}, nil)
	r.askInVain(&wire.RestoreQueue{}, new(wire.Queues))
}

func (r *tour) awaitTier(topic string, localStart, uploadedEnd uint64) {
	r.t.Helper()
	r.await("the upload", func() bool {
		t, err := r.admin.TieredTopic(r.ctx, "s", topic)
		return err == nil && t.Partitions[0].LocalStart == localStart && t.Partitions[0].UploadedEnd == uploadedEnd
	})
}

func (r *tour) visitTiers() {
	s, t := tourStream, wire.Name("tiered")
	r.objects.SetFaults(simstore.Faults{Down: true})
	r.askInVain(&wire.ClaimObjectStore{}, new(wire.ClaimedObjectStore))
	remote := []wire.ConfigChange{{Name: metadata.KafkaRemoteStorage, Value: "true"}}
	r.askInVain(&wire.ConfigureKafkaTopic{Name: "s.t", Configs: remote}, new(wire.KafkaTopicChange))
	r.objects.SetFaults(simstore.Faults{})
	r.configure("tiered", 3, "remote.storage.enable=true", "segment.bytes=1048576")
	r.write("tiered", 1<<20, 1)
	r.awaitTier("tiered", 0, 1)
	r.ask(&wire.GetTieredTopics{}, new(wire.TieredTopics))
	r.ask(&wire.GetTieredTopic{Stream: s, Topic: t}, new(wire.TieredTopic))
	r.ask(&wire.VerifyTier{Stream: s, Topic: t}, new(wire.VerifiedTier), "Bytes")
	r.ask(&wire.GetObjectStore{CountUnreferenced: true}, new(wire.ObjectStore))
	r.ask(&wire.ClaimObjectStore{}, new(wire.ClaimedObjectStore))

	plan, err := r.running[1].Catalog().PlanImport("s", "imported", 1, 1)
	r.must(err)
	stream, topic := plan.StreamByID(1), slices.Collect(plan.Topics())[0]
	topic.Partitions[0].First = 2
	r.ask(&wire.RestoreTopic{Entry: (&metadata.RestoreTopic{Stream: *stream, Topic: topic}).Append(nil)}, nil)
	r.ask(&wire.GetImportTarget{}, new(wire.ImportTarget), "Cluster|Marker")
	objects := partition.AppendRun(nil, tier.Run{Objects: []tier.Object{{Next: 2}}})
	r.askTwice(&wire.ImportObjects{StreamID: 1, TopicID: topic.ID, Objects: objects}, nil)
	lost := tier.Name{Group: r.groupOf("imported").Group(), Epoch: tier.ImportEpoch, Next: 2}
	r.ask(&wire.GiveUpObject{Stream: s, Topic: wire.ID(topic.ID), Object: lost.String()}, new(wire.GivenUpObject))
	r.askInVain(&wire.GiveUpObject{Stream: s, Topic: t, Object: "none"}, new(wire.GivenUpObject))
}

func (r *tour) groupOf(topic string) metadata.GroupRef {
	t := r.running[1].Catalog().KafkaTopic("s." + topic)
	return t.Ref(t.Partitions[0])
}

func (r *tour) visitMirrors() {
	control := func(a wire.MirrorAction) *wire.ControlMirror { return &wire.ControlMirror{Name: "m", Action: a} }
	create, verify := &wire.PutMirror{Create: true, Settings: mirrorSettings()}, &wire.VerifyMirror{Name: "m", Topic: "t"}
	r.askInVain(&wire.GetMirrors{Name: "m"}, new(wire.Mirrors))
	r.askInVain(verify, new(wire.VerifiedMirror))
	unusable := mirrorSettings(func(s *wire.MirrorSettings) { s.Profile = "none" })
	r.askInVain(&wire.PutMirror{Create: true, Settings: unusable}, new(wire.Mirrors))

	m := newGroupMirror(r.mirrorFixture)
	r.start(sourceMachine, withKafka)
	m.source = newRawKafka(r.fleet, sourceMachine)
	for range 3 {
		m.source.want("produce", m.source.append("t", 0), nil)
	}
	m.commitAt(sourceMachine, "moved", "t", 2)
	r.must(r.connect(sourceMachine).StoreConsumerOffset(r.ctx, wire.SingleConsumer(wire.ID(7)), "kafka", "t", 0, 1))
	m.source.want("join", heartbeatAt(m.source, "moved", "t", 0), nil)
	r.holdWholeGroup(m)
	r.askTwice(create, new(wire.Mirrors))
	r.awaitSynced("t")
	r.arrange()
	r.awaitSynced("t")
	m.awaitRound()
	m.wantHeld("moved", "t")
	r.ask(&wire.GetMirrors{}, new(wire.Mirrors))
	r.ask(verify, new(wire.VerifiedMirror))
	r.askInVain(control(wire.MirrorPromote), new(wire.Mirrors))
	r.ask(control(wire.MirrorPause), new(wire.Mirrors))
	r.ask(control(wire.MirrorResume), new(wire.Mirrors))
	r.ask(control(wire.MirrorFailover), new(wire.Mirrors))
	r.askTwice(control(wire.MirrorDelete), new(wire.Mirrors))
	r.stop(sourceMachine)
}

// holdWholeGroup joins without topics while a mirror has none, which needs the handover of the whole group.
func (r *tour) holdWholeGroup(m *groupMirror) {
	r.create(func(s *wire.MirrorSettings) { s.Topics = "none" })
	r.arrange()
	req := &kmsg.JoinGroupRequest{
		Version: 5, Group: "moved", ProtocolType: "consumer", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}},
	}
	code := func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode }
	m.target.want("join", code(routed(m.target, m.target.coordinator(groupKey, req.Group), req, code)), kerr.CoordinatorLoadInProgress)
	r.must(r.admin.DeleteMirror(r.ctx, "m"))
}

// visitLostNode loses the only replicas of two topics.
func (r *tour) visitLostNode() {
	s, doomed := tourStream, fmt.Sprint("n", doomedMachine)
	r.startNode(doomedMachine, joining(1))
	r.awaitReady()
	for _, topic := range []string{"a", "b"} {
		r.configure(topic, 1)
		r.assign(r.groupOf(topic), 0)
		r.arrange()
		r.askTwice(&wire.MoveReplica{Stream: s, Topic: wire.Name(topic), From: "n1", To: doomed}, new(wire.PlacementChange))
	}
	discard := &wire.DiscardPartition{Stream: s, Topic: wire.Name("a")}
	recovery := &wire.RecoverPartition{Stream: s, Topic: wire.Name("b"), Force: true}
	r.askInVain(discard, new(wire.PlacementChange))
	r.askInVain(recovery, new(wire.PartitionRecovery))
	r.askInVain(&wire.DiscardPartition{Stream: wire.Name("kafka"), Topic: wire.Name("__consumer_offsets")}, new(wire.PlacementChange))
	r.kill(doomedMachine)
	time.Sleep(5 * time.Second) // the others time it out
	r.askInVain(&wire.DeleteRecords{Name: "s.a"}, new(wire.DeletedRecords))
	r.askInVain(&wire.RemoveNode{Name: doomed, Dead: true}, new(wire.PlacementChange))
	r.ask(discard, new(wire.PlacementChange))
	r.ask(recovery, new(wire.PartitionRecovery))
	r.ask(&wire.RemoveNode{Name: doomed, Dead: true}, new(wire.PlacementChange))
}
