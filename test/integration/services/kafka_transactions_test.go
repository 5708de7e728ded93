package services

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// transactionCases use nothing but the protocol, and need only the topic "t". The expected codes are those of Apache Kafka 4.4, except
// where a comment names Kafka's.
var transactionCases = map[string]func(*fleet.RawKafka){
	"features":                   checkFeatures,
	"init refusals":              checkInitRefusals,
	"init of a new instance":     checkInitOfNewInstance,
	"init with a producer id":    checkInitWithProducerID,
	"unknown producers":          checkUnknownProducers,
	"fenced producers":           checkFencedProducers,
	"add partitions":             checkAddPartitions,
	"end, version 1":             checkEndOfVersion1,
	"end, version 2":             checkEndOfVersion2,
	"produce":                    checkTransactionalProduce,
	"delayed produce":            checkDelayedProduce,
	"timeout":                    checkTransactionTimeout,
	"offsets":                    checkTransactionalOffsets,
	"offsets of members":         checkOffsetsOfMembers,
	"later changes of an offset": checkLaterOffsetChanges,
	"describe":                   checkDescribeTransactions,
	"list":                       checkListTransactions,
}

func TestKafkaTransactionRequests(t *testing.T) {
	t.Parallel()
	for name, check := range transactionCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
				_, k := fleet.StartRawKafka(f)
				check(k)
			})
		})
	}
}

// transactionVersion returns the finalized level of transaction.version, or 0.
func transactionVersion(k *fleet.RawKafka, address string, version int16) int16 {
	req := &kmsg.ApiVersionsRequest{Version: version, ClientSoftwareName: "raw", ClientSoftwareVersion: "1"}
	resp := k.At(address).Call(req).(*kmsg.ApiVersionsResponse)
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "transaction.version" && resp.FinalizedFeaturesEpoch >= 0 {
			return f.MaxVersionLevel
		}
	}
	return 0
}

func checkFeatures(k *fleet.RawKafka) {
	for version, want := range []int16{0, 0, 0, 2, 2} {
		if got := transactionVersion(k, k.Seed, int16(version)); got != want {
			k.T.Errorf("ApiVersions %d has transaction.version %d, want %d", version, got, want)
		}
	}
}

func checkInitRefusals(k *fleet.RawKafka) {
	p := fleet.RawProducer{RawKafka: k, Name: "a", ID: -1, Epoch: -1, Topic: "t"}
	for _, timeout := range []time.Duration{-time.Millisecond, 0, time.Hour + time.Millisecond} {
		k.Want(fmt.Sprint("timeout ", timeout), p.Init(5, timeout), kerr.InvalidTransactionTimeout)
	}
	k.Want("an epoch without a producer id", p.With(-1, 3).Init(5, time.Minute), kerr.InvalidRequest)
	k.Want("a producer id without an epoch", p.With(3, -1).Init(5, time.Minute), kerr.InvalidRequest)
	k.Want("describe after refusals", p.Describe().ErrorCode, kerr.TransactionalIDNotFound)
	k.Want("Flink's default timeout", p.Init(5, time.Hour), nil) // Kafka: INVALID_TRANSACTION_TIMEOUT
	p.Name = ""
	k.Want("an empty id", k.At(k.Seed).Call(p.InitRequest(0, time.Minute)).(*kmsg.InitProducerIDResponse).ErrorCode, kerr.InvalidRequest)
}

func checkInitOfNewInstance(k *fleet.RawKafka) {
	first := k.Producer("a")
	if first.Epoch != 0 {
		k.T.Errorf("a new id has the epoch %d", first.Epoch)
	}
	for version := range int16(6) {
		p := first.With(-1, -1)
		k.Want("init", p.Init(version, time.Minute), nil)
		if p.Epoch == 0 || p.ID == first.ID && p.Epoch <= first.Epoch {
			k.T.Errorf("version %d: producer %d.%d follows %d.%d", version, p.ID, p.Epoch, first.ID, first.Epoch)
		}
		k.Want("add", p.Add(3, 0), nil)
		k.Want("produce", p.Produce(10, 0, 0, "left open"), nil)
		first = *p
	}
	k.Producer("a")
	if p := k.Fetch("t", 0); p.LastStableOffset != p.HighWatermark {
		k.T.Errorf("init has returned before the marker: stable up to %d of %d", p.LastStableOffset, p.HighWatermark)
	}
	k.WantCommitted("t", 0)
}

func checkInitWithProducerID(k *fleet.RawKafka) {
	p := k.Producer("a")
	k.Want("add", p.Add(3, 0), nil)
	k.Want("produce", p.Produce(10, 0, 0, "aborted"), nil)
	before := p
	k.Want("the current pair", p.Init(4, time.Minute), nil)
	if p.ID != before.ID || p.Epoch <= before.Epoch {
		k.T.Errorf("producer %d.%d follows %d.%d", p.ID, p.Epoch, before.ID, before.Epoch)
	}
	k.WantCommitted("t", 0)

	before = p
	k.Want("the current pair without a transaction", p.Init(4, time.Minute), nil)
	retry := before
	if k.Want("a retry", retry.Init(4, time.Minute), nil); retry != p {
		k.T.Errorf("the retry gets %d.%d, and the first attempt got %d.%d", retry.ID, retry.Epoch, p.ID, p.Epoch)
	}
	k.Want("a later epoch", p.With(p.ID, p.Epoch+1).Init(4, time.Minute), kerr.ProducerFenced)
	k.Want("another producer id", p.With(p.ID+1000, p.Epoch).Init(4, time.Minute), kerr.ProducerFenced)
	k.Producer("a")
	k.Want("after a new instance", p.Init(4, time.Minute), kerr.ProducerFenced)
	k.Want("after a new instance, version 3", p.Init(3, time.Minute), kerr.InvalidProducerEpoch)
	p.Name = "unknown"
	k.Want("an unknown id", p.Init(4, time.Minute), nil)
}

func checkUnknownProducers(k *fleet.RawKafka) {
	p := k.Producer("a")
	p.Name = "unknown"
	for api, code := range map[string]int16{
		"AddPartitionsToTxn": p.Add(3, 0), "AddOffsetsToTxn": p.AddOffsets(4, "g"), "EndTxn 4": p.Commit(4), "EndTxn 5": p.Abort(5),
		"Produce 11": p.Produce(11, 0, 0, "x"), "Produce 12": p.Produce(12, 0, 0, "x"),
		"TxnOffsetCommit 4": p.SendOffset(4, "g", 1), "TxnOffsetCommit 5": p.SendOffset(5, "g", 1),
	} {
		k.Want(api, code, kerr.InvalidProducerIDMapping)
	}
}

func checkFencedProducers(k *fleet.RawKafka) {
	old := k.Producer("a")
	k.Want("add", old.Add(3, 0), nil)
	k.Want("produce", old.Produce(10, 0, 0, "aborted"), nil)
	current := k.Another().Producer("a")
	for what, p := range map[string]*fleet.RawProducer{
		"old epoch": &old, "future epoch": current.With(current.ID, current.Epoch+1),
		"other producer id": current.With(current.ID-1000, current.Epoch), // Kafka: INVALID_PRODUCER_ID_MAPPING
	} {
		for api, code := range map[string]int16{
			"AddPartitionsToTxn 2": p.Add(2, 0), "AddOffsetsToTxn 2": p.AddOffsets(2, "g"), "EndTxn 2": p.Commit(2), "EndTxn 5": p.Commit(5),
		} {
			k.Want(what+": "+api, code, kerr.ProducerFenced)
		}
		for api, code := range map[string]int16{
			"AddPartitionsToTxn 1": p.Add(1, 0), "AddOffsetsToTxn 1": p.AddOffsets(1, "g"), "EndTxn 1": p.Commit(1),
			"Produce 10": p.Produce(10, 0, 1, "x"), "Produce 12": p.Produce(12, 1, 0, "x"),
			"TxnOffsetCommit 3": p.SendOffset(3, "g", 1), "TxnOffsetCommit 5": p.SendOffset(5, "g", 1),
		} {
			k.Want(what+": "+api, code, kerr.InvalidProducerEpoch)
		}
	}
	k.WantCommitted("t", 0)
}

func checkAddPartitions(k *fleet.RawKafka) {
	p := k.Producer("a")
	codes := p.AddAll(3, 0, 3)
	k.Want("the valid partition", codes[0], kerr.OperationNotAttempted)
	k.Want("the unknown partition", codes[3], kerr.UnknownTopicOrPartition)
	p.Topic = "missing"
	k.Want("an unknown topic", p.Add(3, 0), kerr.UnknownTopicOrPartition)
	p.AwaitState("Empty")
	p.Topic = "t"
	for version := range int16(4) {
		k.Want("add again", p.Add(version, 0), nil)
	}
	for version := range int16(5) {
		k.Want("add a group again", p.AddOffsets(version, "g"), nil)
	}
	p.AwaitState("Ongoing")
	k.Want("commit without data", p.Commit(4), nil)
	p.AwaitState("CompleteCommit")
	k.WantCommitted("t", 0)
}

func checkEndOfVersion1(k *fleet.RawKafka) {
	p := k.Producer("a")
	k.Want("commit of nothing", p.Commit(4), kerr.InvalidTxnState)
	k.Want("abort of nothing", p.Abort(4), kerr.InvalidTxnState)
	for i, commit := range []bool{true, false, false, true, true} {
		for partition := range int32(3) {
			k.Want("add", p.Add(3, partition), nil)
			k.Want("produce", p.Produce(10, partition, int32(i), fmt.Sprint(i)), nil)
		}
		k.Want("end", p.End(int16(i), commit), nil)
		k.Want("the same outcome", p.End(int16(i), commit), nil)
		k.Want("the other outcome", p.End(int16(i), !commit), kerr.InvalidTxnState)
	}
	for partition := range int32(3) {
		k.WantCommitted("t", partition, "0", "3", "4")
	}
}

func checkEndOfVersion2(k *fleet.RawKafka) {
	p := k.Producer("a")
	k.Want("commit of nothing", p.Commit(5), kerr.InvalidTxnState)
	if k.Want("abort of nothing", p.Abort(5), nil); p.Epoch != 1 {
		k.T.Errorf("an abort of nothing gives the epoch %d", p.Epoch)
	}
	for i, commit := range []bool{true, false, true} {
		for partition := range int32(3) {
			k.Want("produce", p.Produce(12, partition, 0, fmt.Sprint(i)), nil)
		}
		before, retry := p, p
		if k.Want("end", p.End(5, commit), nil); p.ID != before.ID || p.Epoch != before.Epoch+1 {
			k.T.Errorf("producer %d.%d follows %d.%d", p.ID, p.Epoch, before.ID, before.Epoch)
		}
		if k.Want("the same outcome", retry.End(5, commit), nil); retry != p {
			k.T.Errorf("the retry gets the epoch %d, and the first attempt got %d", retry.Epoch, p.Epoch)
		}
		refusal := map[bool]*kerr.Error{true: kerr.InvalidTxnState, false: kerr.ProducerFenced}[commit] // Kafka: INVALID_TXN_STATE for both
		k.Want("the other outcome", before.End(5, !commit), refusal)
		if commit {
			k.Want("Flink repeats the commit", before.Commit(4), nil) // Kafka: PRODUCER_FENCED
		} else {
			k.Want("version 4 repeats the abort", before.Abort(4), kerr.ProducerFenced)
		}
	}
	delayed := p.With(p.ID, p.Epoch-1)
	k.Want("produce", p.Produce(12, 0, 0, "aborted"), nil)
	k.Want("a delayed commit of the previous transaction", delayed.Commit(5), kerr.ProducerFenced)
	k.Want("abort", p.Abort(5), nil)
	for partition := range int32(3) {
		k.WantCommitted("t", partition, "0", "2")
	}
}

func checkTransactionalProduce(k *fleet.RawKafka) {
	p := k.Producer("a")
	k.Want("nothing begun", p.Produce(10, 0, 0, "x"), kerr.InvalidTxnState)
	k.Want("nothing begun, version 11", p.Produce(11, 0, 0, "x"), kerr.TransactionAbortable)
	k.Want("add", p.Add(3, 0), nil)
	k.Want("not added", p.Produce(10, 1, 0, "x"), kerr.InvalidTxnState)
	k.Want("not added, version 11", p.Produce(11, 1, 0, "x"), kerr.TransactionAbortable)
	k.Want("produce", p.Produce(3, 0, 0, "a"), nil)
	k.Want("a retry", p.Produce(11, 0, 0, "a"), nil)
	k.Want("a gap in the sequence", p.Produce(11, 0, 2, "x"), kerr.OutOfOrderSequenceNumber)
	k.Want("the next batch", p.Produce(11, 0, 1, "b"), nil)

	req := p.ProduceRequest(11, 0, 2, "x")
	req.TransactionID = nil
	k.Want("no transactional id", k.Submit(req), kerr.TransactionalIDAuthorizationFailed)
	req.Topics[0].Partitions[0].Records = fleet.OneRecordBatch(0, p.ID, p.Epoch, 2, "x")
	k.Want("a plain batch during the transaction", k.Submit(req), kerr.InvalidTxnState)
	req.Topics[0].Partitions[0].Records = fleet.OneRecordBatch(0, -1, -1, -1, "plain")
	k.Want("a batch of another producer", k.Submit(req), nil)
	req = p.ProduceRequest(11, 0, 2, "x")
	req.Topics[0].Partitions[0].Records = fleet.OneRecordBatch(fleet.TransactionalBatch|fleet.ControlBatch, p.ID, p.Epoch, 2, "x")
	k.Want("a marker", k.Submit(req), kerr.InvalidRecord)

	if open := k.Fetch("t", 0); open.LastStableOffset != 0 || open.HighWatermark != 3 || len(open.RecordBatches) > 0 {
		k.T.Errorf("the open transaction: stable up to %d of %d, %d bytes", open.LastStableOffset, open.HighWatermark, len(open.RecordBatches))
	}
	k.Want("commit", p.Commit(4), nil)
	k.WantCommitted("t", 0, "a", "b", "plain")
	k.WantCommitted("t", 1)
}

// A batch that arrives after its transaction has ended must not open one that nobody ends. Its connection may hold a grant, or not.
func checkDelayedProduce(k *fleet.RawKafka) {
	p := k.Producer("a")
	k.Want("add", p.AddAll(3, 0, 1)[0], nil)
	k.Want("produce", p.Produce(11, 0, 0, "aborted"), nil)
	k.Want("abort", p.Abort(4), nil)
	p.AwaitState("CompleteAbort")
	k.Want("after earlier batches", p.Produce(11, 0, 1, "late"), kerr.TransactionAbortable)
	k.Want("as the first batch", p.Produce(10, 1, 0, "late"), kerr.InvalidTxnState)

	p = k.Producer("b")
	delayed := p
	k.Want("produce", p.Produce(12, 0, 0, "aborted"), nil)
	k.Want("abort", p.Abort(5), nil)
	k.Want("the next transaction", p.Produce(12, 0, 0, "committed"), nil)
	k.Want("during the next transaction", delayed.Produce(12, 0, 1, "late"), kerr.InvalidProducerEpoch)
	k.Want("in another partition", delayed.Produce(12, 1, 0, "late"), kerr.InvalidProducerEpoch)
	k.Want("commit", p.Commit(5), nil)
	k.WantCommitted("t", 0, "committed")
	k.WantCommitted("t", 1)
}

func checkTransactionTimeout(k *fleet.RawKafka) {
	p := fleet.RawProducer{RawKafka: k, Name: "a", ID: -1, Epoch: -1, Topic: "t"}
	k.Want("init", p.Init(5, 3*time.Second), nil)
	k.Want("produce", p.Produce(12, 0, 0, "aborted"), nil)
	k.Want("offset", p.SendOffset(5, "g", 1), nil)
	p.AwaitState("CompleteAbort")
	k.WantCommitted("t", 0)
	p.WantOffset("g", -1)
	k.Want("produce after the timeout", p.Produce(12, 0, 1, "x"), kerr.InvalidProducerEpoch)
	k.Want("commit 4 after the timeout", p.Commit(4), kerr.ProducerFenced)
	k.Want("commit 5 after the timeout", p.Commit(5), kerr.ProducerFenced) // Kafka: INVALID_TXN_STATE until KAFKA-20785
	k.Want("init with the old pair", p.Init(5, time.Minute), nil)
	k.Want("produce", p.Produce(12, 0, 0, "committed"), nil)
	k.Want("commit", p.Commit(5), nil)
	k.WantCommitted("t", 0, "committed")
}

func checkTransactionalOffsets(k *fleet.RawKafka) {
	p := k.Producer("a")
	k.Want("not added", p.SendOffset(3, "g", 1), kerr.InvalidTxnState)
	k.Want("not added, version 4", p.SendOffset(4, "g", 1), kerr.TransactionAbortable)
	committed := int64(-1)
	for version := range int16(6) {
		offset, commit := int64(10+version), version != 2
		if version < 5 {
			k.Want("add", p.AddOffsets(version, "g"), nil)
		}
		k.Want("offset", p.SendOffset(version, "g", offset), nil)
		if got, code := p.FetchOffset("g", false); got != committed || code != 0 {
			k.T.Errorf("without require_stable: offset %d and error %d, want %d", got, code, committed)
		}
		if got, code := p.FetchOffset("g", true); got != -1 || code != kerr.UnstableOffsetCommit.Code {
			k.T.Errorf("with require_stable: offset %d and error %d", got, code)
		}
		if committed >= 0 {
			all := &kmsg.OffsetFetchRequest{Version: 8, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}}}
			resp := k.At(k.Coordinator(fleet.GroupKey, "g")()).Call(all).(*kmsg.OffsetFetchResponse)
			k.Want("all offsets", resp.Groups[0].Topics[0].Partitions[0].ErrorCode, kerr.UnstableOffsetCommit)
		}
		if k.Want("end", p.End(version, commit), nil); commit {
			committed = offset
		}
		p.WantOffset("g", committed)
	}
	req := p.OffsetRequest(5, "g", 1)
	req.Topics[0].Partitions[0].Partition = 3
	k.Want("an unknown partition", k.SubmitOffset(req), kerr.UnknownTopicOrPartition)
	req = p.OffsetRequest(5, "g", 1)
	req.Topics[0].Partitions[0].Metadata = new(string(make([]byte, 4097)))
	k.Want("large metadata", k.SubmitOffset(req), kerr.OffsetMetadataTooLarge)
}

func checkOffsetsOfMembers(k *fleet.RawKafka) {
	join := &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", SessionTimeoutMillis: 60000, RebalanceTimeoutMillis: 60000, InstanceID: new("instance"), ProtocolType: "raw",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
	member := fleet.Routed(k, k.Coordinator(fleet.GroupKey, "g"), join, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	k.Want("join", member.ErrorCode, nil)
	p := k.Producer("a")
	for _, tc := range []struct {
		what       string
		member     string
		instance   *string
		generation int32
		want       *kerr.Error
	}{
		{"no member", "", nil, -1, nil},
		{"an unknown member", "other", nil, member.Generation, kerr.UnknownMemberID},
		{"an unknown member without a generation", "other", nil, -1, kerr.UnknownMemberID},
		{"another generation", member.MemberID, nil, member.Generation + 1, kerr.IllegalGeneration},
		{"a replaced instance", "other", join.InstanceID, member.Generation, kerr.FencedInstanceID},
		{"the member, before the assignment", member.MemberID, join.InstanceID, member.Generation, nil},
	} {
		req := p.OffsetRequest(5, "g", int64(len(tc.what)))
		req.MemberID, req.InstanceID, req.Generation = tc.member, tc.instance, tc.generation
		k.Want(tc.what, k.SubmitOffset(req), tc.want)
	}
	req := p.OffsetRequest(5, "unknown", 1)
	req.MemberID, req.Generation = member.MemberID, member.Generation
	k.Want("an unknown group", k.SubmitOffset(req), kerr.IllegalGeneration)
	k.Want("commit", p.Commit(5), nil)
	p.WantOffset("g", int64(len("the member, before the assignment")))
}

func checkLaterOffsetChanges(k *fleet.RawKafka) {
	p := k.Producer("a")
	plainCommit := func(group string, offset int64) {
		req := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
		}}
		code := func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
		k.Want("OffsetCommit", code(fleet.Routed(k, k.Coordinator(fleet.GroupKey, group), req, code)), nil)
	}
	want := map[string]int64{"kept": 2, "committed": 3, "offset deleted": -1, "group deleted": -1}
	for group := range want {
		plainCommit(group, 1)
		k.Want("offset", p.SendOffset(5, group, 2), nil)
	}
	plainCommit("committed", 3)
	deleted := k.At(k.Coordinator(fleet.GroupKey, "offset deleted")()).Call(&kmsg.OffsetDeleteRequest{
		Group: "offset deleted", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}},
	})
	k.Want("OffsetDelete", deleted.(*kmsg.OffsetDeleteResponse).ErrorCode, nil)
	deleted = k.At(k.Coordinator(fleet.GroupKey, "group deleted")()).Call(&kmsg.DeleteGroupsRequest{Groups: []string{"group deleted"}})
	k.Want("DeleteGroups", deleted.(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode, nil)
	k.Want("commit", p.Commit(5), nil)
	p.AwaitState("CompleteCommit")
	for group, offset := range want {
		p.WantOffset(group, offset)
	}
}

func describeProducers(k *fleet.RawKafka, topic string, partition int32) kmsg.DescribeProducersResponseTopicPartition {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}}
	code := func(r *kmsg.DescribeProducersResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	return fleet.Routed(k, k.Leader("t", 0), req, code).Topics[0].Partitions[0]
}

func checkDescribeTransactions(k *fleet.RawKafka) {
	p := k.Producer("a")
	want := kmsg.DescribeTransactionsResponseTransactionState{
		TransactionalID: "a", State: "Empty", TimeoutMillis: 60000, StartTimestamp: -1, ProducerID: p.ID, ProducerEpoch: p.Epoch,
	}
	if got := p.Describe(); !reflect.DeepEqual(got, want) {
		k.T.Errorf("got %+v, want %+v", got, want)
	}
	began := time.Now().UnixMilli()
	k.Want("add", p.Add(3, 2), nil)
	k.Want("add", p.Add(3, 0), nil)
	k.Want("produce", p.Produce(11, 0, 0, "a"), nil)
	k.Want("produce", p.Produce(11, 0, 1, "b"), nil)
	got := p.Describe()
	if got.State != "Ongoing" || got.StartTimestamp < began || got.StartTimestamp > time.Now().UnixMilli() || len(got.Topics) != 1 ||
		got.Topics[0].Topic != "t" || !slices.Equal(slices.Sorted(slices.Values(got.Topics[0].Partitions)), []int32{0, 2}) {
		k.T.Errorf("the open transaction, which began at %d: %+v", began, got)
	}
	wantProducer := func(start int64) {
		k.T.Helper()
		active := describeProducers(k, "t", 0).ActiveProducers
		if len(active) != 1 || active[0].ProducerID != p.ID || active[0].ProducerEpoch != int32(p.Epoch) || active[0].LastSequence != 1 ||
			active[0].LastTimestamp < began || active[0].LastTimestamp > time.Now().UnixMilli() || active[0].CurrentTxnStartOffset != start {
			k.T.Errorf("got %+v, want producer %d with a transaction at %d", active, p.ID, start)
		}
	}
	wantProducer(0)
	k.Want("commit", p.Commit(4), nil)
	p.AwaitState("CompleteCommit")
	if got := p.Describe(); len(got.Topics) > 0 {
		k.T.Errorf("the completed transaction: %+v", got)
	}
	wantProducer(-1)
	k.Want("an unknown topic", describeProducers(k, "missing", 0).ErrorCode, kerr.UnknownTopicOrPartition)
	k.Want("an unknown partition", describeProducers(k, "t", 3).ErrorCode, kerr.UnknownTopicOrPartition)
}

// listTransactions asks all nodes. It returns their ids, sorted, and the last response.
func listTransactions(k *fleet.RawKafka, change func(*kmsg.ListTransactionsRequest)) (ids []string, resp *kmsg.ListTransactionsResponse) {
	req := &kmsg.ListTransactionsRequest{Version: 2, DurationFilterMillis: -1}
	change(req)
	for _, b := range k.Metadata("t").Brokers {
		node := func() string { return fmt.Sprint(b.Host, ":", b.Port) }
		resp = fleet.Routed(k, node, req, func(r *kmsg.ListTransactionsResponse) int16 { return r.ErrorCode })
		for _, state := range resp.TransactionStates {
			ids = append(ids, state.TransactionalID)
		}
	}
	slices.Sort(ids)
	return ids, resp
}

func checkListTransactions(k *fleet.RawKafka) {
	type request = kmsg.ListTransactionsRequest
	k.Producer("empty")
	old, recent := k.Producer("open-old"), k.Producer("open-recent")
	k.Want("add", old.Add(3, 0), nil)
	time.Sleep(4 * time.Second) // the age of the transaction
	k.Want("add", recent.Add(3, 0), nil)
	for what, tc := range map[string]struct {
		change func(*request)
		want   []string
	}{
		"version 0":        {func(r *request) { r.Version = 0 }, []string{"empty", "open-old", "open-recent"}},
		"states":           {func(r *request) { r.StateFilters = []string{"Empty", "Dead"} }, []string{"empty"}},
		"an unknown state": {func(r *request) { r.StateFilters = []string{"ongoing"} }, nil},
		"producer ids":     {func(r *request) { r.ProducerIDFilters = []int64{1 << 62, old.ID, -5} }, []string{"open-old"}},
		"duration":         {func(r *request) { r.DurationFilterMillis = 3000 }, []string{"empty", "open-old"}},
		"pattern":          {func(r *request) { r.TransactionalIDPattern = new("open-.*") }, []string{"open-old", "open-recent"}},
		"part of an id":    {func(r *request) { r.TransactionalIDPattern = new("open|empty") }, []string{"empty"}},
	} {
		if got, _ := listTransactions(k, tc.change); !slices.Equal(got, tc.want) {
			k.T.Errorf("%s: got %q, want %q", what, got, tc.want)
		}
	}
	_, resp := listTransactions(k, func(r *request) { r.StateFilters = []string{"Ongoing", "Dead", "other"} })
	if !slices.Equal(resp.UnknownStateFilters, []string{"other"}) {
		k.T.Errorf("unknown states: %q", resp.UnknownStateFilters)
	}
	_, resp = listTransactions(k, func(r *request) { r.TransactionalIDPattern = new("a)(b") })
	k.Want("an invalid pattern", resp.ErrorCode, kerr.InvalidRegularExpression)
}
