// Package aclprobe has a request for each of Kafka's APIs, with the ACLs that Kafka's documentation requires for it. The gateway's tests
// check them against that list, and the interop tests against Apache Kafka.
package aclprobe

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Target names what the requests act on.
type Target struct {
	Topic   string
	TopicID [16]byte
	// Doomed and DoomedID are two topics that exist, and that the requests delete.
	Doomed   string
	DoomedID [16]byte
	// New is a topic that does not exist, and that the requests create.
	New                string
	Group, Transaction string
	Broker             string // its id
}

// Need is an operation that a request needs on a resource of its target.
type Need struct {
	Type      acl.ResourceType
	Operation acl.Operation
}

// Probe is one form of a request.
type Probe struct {
	Name string
	// Needs is empty for a request that every user may make, although its response may be filtered.
	Needs   []Need
	Request kmsg.Request
}

func topic(op acl.Operation) Need       { return Need{acl.Topic, op} }
func group(op acl.Operation) Need       { return Need{acl.Group, op} }
func cluster(op acl.Operation) Need     { return Need{acl.Cluster, op} }
func transaction(op acl.Operation) Need { return Need{acl.TransactionalID, op} }

// unknownProducer is a producer id that no transactional id has.
const unknownProducer = 123_456_789

const timeout = 30_000 // ms

type list []Probe

func (l *list) add(name string, req kmsg.Request, needs ...Need) {
	*l = append(*l, Probe{name, needs, req})
}

// All returns the probes of a target. They need only partition 0, and leave no member in a group and no transaction open.
func All(t Target) []Probe {
	var l list
	l.addData(t)
	l.addTopics(t)
	l.addGroups(t)
	l.addShareGroups(t)
	l.addTransactions(t)
	l.addCluster(t)
	return l
}

func produce(t Target, id *string) *kmsg.ProduceRequest {
	const transactional, crcEnd, afterLength = 0x10, 21, 12
	record := kmsg.Record{Length: 6}
	b := kmsg.RecordBatch{Magic: 2, NumRecords: 1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, Records: record.AppendTo(nil)}
	b.FirstTimestamp = time.Now().UnixMilli() // retention must not delete the record
	b.MaxTimestamp = b.FirstTimestamp
	if id != nil {
		b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = transactional, unknownProducer, 0, 0
	}
	b.Length = int32(len(b.AppendTo(nil)) - afterLength)
	data := b.AppendTo(nil)
	binary.BigEndian.PutUint32(data[crcEnd-4:], crc32.Checksum(data[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return &kmsg.ProduceRequest{Version: 12, TransactionID: id, Acks: -1, TimeoutMillis: timeout, Topics: []kmsg.ProduceRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: data}}},
	}}
}

func fetch(t Target, version int16) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, req.MaxBytes, p.PartitionMaxBytes = version, 1, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func (l *list) addData(t Target) {
	l.add("Produce", produce(t, nil), topic(acl.Write))
	byID := produce(t, nil)
	byID.Version, byID.Topics[0].TopicID = 13, t.TopicID
	l.add("Produce by id", byID, topic(acl.Write))
	l.add("Fetch", fetch(t, 12), topic(acl.Read))
	l.add("Fetch by id", fetch(t, 13), topic(acl.Read))
	l.add("ListOffsets", &kmsg.ListOffsetsRequest{Version: 6, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}},
	}}, topic(acl.Describe))
	l.add("OffsetForLeaderEpoch", &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}},
	}}, topic(acl.Describe))
	l.add("DescribeProducers", &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: t.Topic, Partitions: []int32{0}}},
	}, topic(acl.Read))
	l.add("DeleteRecords", &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: timeout, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}},
	}}, topic(acl.Delete))
}

func (l *list) addTopics(t Target) {
	metadata := func(topics ...kmsg.MetadataRequestTopic) *kmsg.MetadataRequest {
		return &kmsg.MetadataRequest{Version: 12, Topics: topics, IncludeTopicAuthorizedOperations: true}
	}
	l.add("Metadata", metadata(kmsg.MetadataRequestTopic{Topic: &t.Topic}), topic(acl.Describe))
	l.add("Metadata by id", metadata(kmsg.MetadataRequestTopic{TopicID: t.TopicID}), topic(acl.Describe))
	l.add("Metadata of all topics", metadata())
	l.add("DescribeTopicPartitions", &kmsg.DescribeTopicPartitionsRequest{
		ResponsePartitionLimit: 10, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: t.Topic}},
	}, topic(acl.Describe))
	create := func(name string) *kmsg.CreateTopicsRequest {
		return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: timeout, ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: name, NumPartitions: 1, ReplicationFactor: 1},
		}}
	}
	l.add("CreateTopics of the target", create(t.Topic), topic(acl.Create))
	l.add("CreateTopics", create(t.New), topic(acl.Create))
	l.add("automatic creation", &kmsg.MetadataRequest{
		Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &t.New}}, AllowAutoTopicCreation: true,
	}, topic(acl.Describe), topic(acl.Create))
	l.add("CreatePartitions", &kmsg.CreatePartitionsRequest{
		Version: 3, TimeoutMillis: timeout, ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t.Topic, Count: 2}},
	}, topic(acl.Alter))
	remove := func(topic kmsg.DeleteTopicsRequestTopic) *kmsg.DeleteTopicsRequest {
		return &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeout, Topics: []kmsg.DeleteTopicsRequestTopic{topic}}
	}
	l.add("DeleteTopics", remove(kmsg.DeleteTopicsRequestTopic{Topic: &t.Doomed}), topic(acl.Delete))
	l.add("DeleteTopics of a missing topic", remove(kmsg.DeleteTopicsRequestTopic{Topic: new(t.Doomed + "-missing")}), topic(acl.Describe))
	l.add("DeleteTopics by id", remove(kmsg.DeleteTopicsRequestTopic{TopicID: t.DoomedID}), topic(acl.Delete))
	l.addConfigs("a topic", kmsg.ConfigResourceTypeTopic, t.Topic, topic)
}

func (l *list) addConfigs(what string, kind kmsg.ConfigResourceType, name string, need func(acl.Operation) Need) {
	l.add("DescribeConfigs of "+what, &kmsg.DescribeConfigsRequest{
		Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	}, need(acl.DescribeConfigs))
	l.add("AlterConfigs of "+what, &kmsg.AlterConfigsRequest{
		Version: 2, ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	}, need(acl.AlterConfigs))
	l.add("IncrementalAlterConfigs of "+what, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	}, need(acl.AlterConfigs))
}

func (l *list) addGroups(t Target) {
	const stranger = "stranger" // no group has this member
	l.add("FindCoordinator of a group", &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{t.Group}}, group(acl.Describe))
	l.add("JoinGroup", &kmsg.JoinGroupRequest{ // the session timeout is too short
		Version: 9, Group: t.Group, SessionTimeoutMillis: 1, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}, group(acl.Read))
	l.add("SyncGroup", &kmsg.SyncGroupRequest{Version: 4, Group: t.Group, MemberID: stranger}, group(acl.Read))
	l.add("Heartbeat", &kmsg.HeartbeatRequest{Version: 4, Group: t.Group, MemberID: stranger}, group(acl.Read))
	l.add("LeaveGroup", &kmsg.LeaveGroupRequest{Version: 2, Group: t.Group, MemberID: stranger}, group(acl.Read))
	l.add("OffsetCommit", &kmsg.OffsetCommitRequest{Version: 8, Group: t.Group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}},
	}}, group(acl.Read), topic(acl.Read))
	l.add("OffsetFetch", &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: t.Group, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: t.Topic, Partitions: []int32{0}}}},
	}}, group(acl.Describe), topic(acl.Describe))
	l.add("OffsetFetch of all topics", &kmsg.OffsetFetchRequest{
		Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: t.Group}},
	}, group(acl.Describe))
	l.add("DescribeGroups", &kmsg.DescribeGroupsRequest{
		Version: 5, Groups: []string{t.Group}, IncludeAuthorizedOperations: true,
	}, group(acl.Describe))
	l.add("ConsumerGroupHeartbeat", &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: t.Group, MemberID: stranger, MemberEpoch: 1, RebalanceTimeoutMillis: -1, SubscribedTopicNames: []string{t.Topic},
	}, group(acl.Read), topic(acl.Describe))
	l.add("ConsumerGroupDescribe", &kmsg.ConsumerGroupDescribeRequest{
		Version: 1, Groups: []string{t.Group}, IncludeAuthorizedOperations: true,
	}, group(acl.Describe))
	l.add("ListGroups", &kmsg.ListGroupsRequest{Version: 5})
	l.add("OffsetDelete", &kmsg.OffsetDeleteRequest{Group: t.Group, Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
	}}, group(acl.Delete), topic(acl.Read))
	l.add("DeleteGroups", &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{t.Group}}, group(acl.Delete))
}

func (l *list) addTransactions(t Target) {
	id, write := t.Transaction, transaction(acl.Write)
	l.add("FindCoordinator of a transactional id", &kmsg.FindCoordinatorRequest{
		Version: 4, CoordinatorType: 1, CoordinatorKeys: []string{id},
	}, transaction(acl.Describe))
	l.add("InitProducerId", &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}, cluster(acl.IdempotentWrite))
	l.add("InitProducerId of a transactional id", &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: &id, TransactionTimeoutMillis: timeout, ProducerID: -1, ProducerEpoch: -1,
	}, write)
	l.add("Produce in a transaction", produce(t, &id), write, topic(acl.Write))
	l.add("AddPartitionsToTxn", &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: id, ProducerID: unknownProducer,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: t.Topic, Partitions: []int32{0}}},
	}, write, topic(acl.Write))
	l.add("AddOffsetsToTxn", &kmsg.AddOffsetsToTxnRequest{
		Version: 3, TransactionalID: id, ProducerID: unknownProducer, Group: t.Group,
	}, write, group(acl.Read))
	l.add("TxnOffsetCommit", &kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: id, ProducerID: unknownProducer, Group: t.Group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: t.Topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}},
	}, write, group(acl.Read), topic(acl.Read))
	l.add("EndTxn", &kmsg.EndTxnRequest{Version: 4, TransactionalID: id, ProducerID: unknownProducer}, write)
	l.add("DescribeTransactions", &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}, transaction(acl.Describe))
	l.add("ListTransactions", &kmsg.ListTransactionsRequest{})
}

func (l *list) addCluster(t Target) {
	describe, alter := cluster(acl.Describe), cluster(acl.Alter)
	l.add("ApiVersions", &kmsg.ApiVersionsRequest{Version: 2})
	l.add("DescribeCluster", &kmsg.DescribeClusterRequest{Version: 1, EndpointType: 1, IncludeClusterAuthorizedOperations: true})
	l.add("Metadata of the cluster", &kmsg.MetadataRequest{
		Version: 10, Topics: []kmsg.MetadataRequestTopic{}, IncludeClusterAuthorizedOperations: true,
	})
	l.addConfigs("a broker", kmsg.ConfigResourceTypeBroker, t.Broker, cluster)
	l.add("DescribeLogDirs", &kmsg.DescribeLogDirsRequest{Version: 4, Topics: []kmsg.DescribeLogDirsRequestTopic{}}, describe)
	l.add("AlterReplicaLogDirs", &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Dir: "/missing", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: t.Topic, Partitions: []int32{0}}}},
	}}, alter)
	l.add("DescribeQuorum", &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}, describe)
	l.add("CreateDelegationToken", &kmsg.CreateDelegationTokenRequest{Version: 2})
	l.add("RenewDelegationToken", &kmsg.RenewDelegationTokenRequest{Version: 2})
	l.add("ExpireDelegationToken", &kmsg.ExpireDelegationTokenRequest{Version: 2})
	l.add("DescribeDelegationToken", &kmsg.DescribeDelegationTokenRequest{Version: 2})
	l.add("ElectLeaders", &kmsg.ElectLeadersRequest{
		Version: 2, TimeoutMillis: timeout, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: t.Topic, Partitions: []int32{0}}},
	}, alter)
	l.add("AlterPartitionReassignments", &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: timeout}, alter)
	l.add("ListPartitionReassignments", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: timeout}, describe)
	l.add("DescribeUserScramCredentials", &kmsg.DescribeUserSCRAMCredentialsRequest{
		Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "nobody"}},
	}, describe)
	l.add("AlterUserScramCredentials", &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}},
	}, alter)
	l.add("DescribeClientQuotas", &kmsg.DescribeClientQuotasRequest{Version: 1}, cluster(acl.DescribeConfigs))
	l.add("AlterClientQuotas", &kmsg.AlterClientQuotasRequest{Version: 1, ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("nobody")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
	}}}, cluster(acl.AlterConfigs))
	unused := acl.Binding{
		Type: acl.Topic, Pattern: acl.Literal, Name: "unused", Principal: "User:nobody", Host: "*", Operation: acl.Read, Permission: acl.Allow,
	}
	l.add("DescribeAcls", DescribeACLs(acl.Filter{Name: "absent"}), describe)
	l.add("CreateAcls", CreateACLs(unused), alter)
	l.add("DeleteAcls", DeleteACLs(unused.Filter()), alter)
}
