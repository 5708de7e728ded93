package server

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionCases use nothing but the protocol, and need only the topic "t". The expected codes are those of Apache Kafka 4.4, except
// where a comment names Kafka's.
var transactionCases = map[string]func(*rawKafka){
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
			inVirtualTime(t, func(_ *testing.T, f *fleet) {
				_, k := startRawKafka(f)
				check(k)
			})
		})
	}
}

// transactionVersion returns the finalized level of transaction.version, or 0.
func transactionVersion(k *rawKafka, address string, version int16) int16 {
	req := &kmsg.ApiVersionsRequest{Version: version, ClientSoftwareName: "raw", ClientSoftwareVersion: "1"}
	resp := k.at(address).call(req).(*kmsg.ApiVersionsResponse)
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "transaction.version" && resp.FinalizedFeaturesEpoch >= 0 {
			return f.MaxVersionLevel
		}
	}
	return 0
}

func checkFeatures(k *rawKafka) {
	for version, want := range []int16{0, 0, 0, 2, 2} {
		if got := transactionVersion(k, k.seed, int16(version)); got != want {
			k.t.Errorf("ApiVersions %d has transaction.version %d, want %d", version, got, want)
		}
	}
}

func checkInitRefusals(k *rawKafka) {
	p := rawProducer{k, "a", -1, -1, "t"}
	for _, timeout := range []time.Duration{-time.Millisecond, 0, time.Hour + time.Millisecond} {
		k.want(fmt.Sprint("timeout ", timeout), p.init(5, timeout), kerr.InvalidTransactionTimeout)
	}
	k.want("an epoch without a producer id", p.with(-1, 3).init(5, time.Minute), kerr.InvalidRequest)
	k.want("a producer id without an epoch", p.with(3, -1).init(5, time.Minute), kerr.InvalidRequest)
	k.want("describe after refusals", p.describe().ErrorCode, kerr.TransactionalIDNotFound)
	k.want("Flink's default timeout", p.init(5, time.Hour), nil) // Kafka: INVALID_TRANSACTION_TIMEOUT
	p.name = ""
	k.want("an empty id", k.at(k.seed).call(p.initRequest(0, time.Minute)).(*kmsg.InitProducerIDResponse).ErrorCode, kerr.InvalidRequest)
}

func checkInitOfNewInstance(k *rawKafka) {
	first := k.producer("a")
	if first.epoch != 0 {
		k.t.Errorf("a new id has the epoch %d", first.epoch)
	}
	for version := range int16(6) {
		p := first.with(-1, -1)
		k.want("init", p.init(version, time.Minute), nil)
		if p.epoch == 0 || p.id == first.id && p.epoch <= first.epoch {
			k.t.Errorf("version %d: producer %d.%d follows %d.%d", version, p.id, p.epoch, first.id, first.epoch)
		}
		k.want("add", p.add(3, 0), nil)
		k.want("produce", p.produce(10, 0, 0, "left open"), nil)
		first = *p
	}
	k.producer("a")
	if p := k.fetch("t", 0); p.LastStableOffset != p.HighWatermark {
		k.t.Errorf("init has returned before the marker: stable up to %d of %d", p.LastStableOffset, p.HighWatermark)
	}
	k.wantCommitted("t", 0)
}

func checkInitWithProducerID(k *rawKafka) {
	p := k.producer("a")
	k.want("add", p.add(3, 0), nil)
	k.want("produce", p.produce(10, 0, 0, "aborted"), nil)
	before := p
	k.want("the current pair", p.init(4, time.Minute), nil)
	if p.id != before.id || p.epoch <= before.epoch {
		k.t.Errorf("producer %d.%d follows %d.%d", p.id, p.epoch, before.id, before.epoch)
	}
	k.wantCommitted("t", 0)

	before = p
	k.want("the current pair without a transaction", p.init(4, time.Minute), nil)
	retry := before
	if k.want("a retry", retry.init(4, time.Minute), nil); retry != p {
		k.t.Errorf("the retry gets %d.%d, and the first attempt got %d.%d", retry.id, retry.epoch, p.id, p.epoch)
	}
	k.want("a later epoch", p.with(p.id, p.epoch+1).init(4, time.Minute), kerr.ProducerFenced)
	k.want("another producer id", p.with(p.id+1000, p.epoch).init(4, time.Minute), kerr.ProducerFenced)
	k.producer("a")
	k.want("after a new instance", p.init(4, time.Minute), kerr.ProducerFenced)
	k.want("after a new instance, version 3", p.init(3, time.Minute), kerr.InvalidProducerEpoch)
	p.name = "unknown"
	k.want("an unknown id", p.init(4, time.Minute), nil)
}

func checkUnknownProducers(k *rawKafka) {
	p := k.producer("a")
	p.name = "unknown"
	for api, code := range map[string]int16{
		"AddPartitionsToTxn": p.add(3, 0), "AddOffsetsToTxn": p.addOffsets(4, "g"), "EndTxn 4": p.commit(4), "EndTxn 5": p.abort(5),
		"Produce 11": p.produce(11, 0, 0, "x"), "Produce 12": p.produce(12, 0, 0, "x"),
		"TxnOffsetCommit 4": p.sendOffset(4, "g", 1), "TxnOffsetCommit 5": p.sendOffset(5, "g", 1),
	} {
		k.want(api, code, kerr.InvalidProducerIDMapping)
	}
}

func checkFencedProducers(k *rawKafka) {
	old := k.producer("a")
	k.want("add", old.add(3, 0), nil)
	k.want("produce", old.produce(10, 0, 0, "aborted"), nil)
	current := k.another().producer("a")
	for what, p := range map[string]*rawProducer{
		"old epoch": &old, "future epoch": current.with(current.id, current.epoch+1),
		"other producer id": current.with(current.id-1000, current.epoch), // Kafka: INVALID_PRODUCER_ID_MAPPING
	} {
		for api, code := range map[string]int16{
			"AddPartitionsToTxn 2": p.add(2, 0), "AddOffsetsToTxn 2": p.addOffsets(2, "g"), "EndTxn 2": p.commit(2), "EndTxn 5": p.commit(5),
		} {
			k.want(what+": "+api, code, kerr.ProducerFenced)
		}
		for api, code := range map[string]int16{
			"AddPartitionsToTxn 1": p.add(1, 0), "AddOffsetsToTxn 1": p.addOffsets(1, "g"), "EndTxn 1": p.commit(1),
			"Produce 10": p.produce(10, 0, 1, "x"), "Produce 12": p.produce(12, 1, 0, "x"),
			"TxnOffsetCommit 3": p.sendOffset(3, "g", 1), "TxnOffsetCommit 5": p.sendOffset(5, "g", 1),
		} {
			k.want(what+": "+api, code, kerr.InvalidProducerEpoch)
		}
	}
	k.wantCommitted("t", 0)
}

func checkAddPartitions(k *rawKafka) {
	p := k.producer("a")
	codes := p.addAll(3, 0, 3)
	k.want("the valid partition", codes[0], kerr.OperationNotAttempted)
	k.want("the unknown partition", codes[3], kerr.UnknownTopicOrPartition)
	p.topic = "missing"
	k.want("an unknown topic", p.add(3, 0), kerr.UnknownTopicOrPartition)
	p.awaitState("Empty")
	p.topic = "t"
	for version := range int16(4) {
		k.want("add again", p.add(version, 0), nil)
	}
	for version := range int16(5) {
		k.want("add a group again", p.addOffsets(version, "g"), nil)
	}
	p.awaitState("Ongoing")
	k.want("commit without data", p.commit(4), nil)
	p.awaitState("CompleteCommit")
	k.wantCommitted("t", 0)
}

func checkEndOfVersion1(k *rawKafka) {
	p := k.producer("a")
	k.want("commit of nothing", p.commit(4), kerr.InvalidTxnState)
	k.want("abort of nothing", p.abort(4), kerr.InvalidTxnState)
	for i, commit := range []bool{true, false, false, true, true} {
		for partition := range int32(3) {
			k.want("add", p.add(3, partition), nil)
			k.want("produce", p.produce(10, partition, int32(i), fmt.Sprint(i)), nil)
		}
		k.want("end", p.end(int16(i), commit), nil)
		k.want("the same outcome", p.end(int16(i), commit), nil)
		k.want("the other outcome", p.end(int16(i), !commit), kerr.InvalidTxnState)
	}
	for partition := range int32(3) {
		k.wantCommitted("t", partition, "0", "3", "4")
	}
}

func checkEndOfVersion2(k *rawKafka) {
	p := k.producer("a")
	k.want("commit of nothing", p.commit(5), kerr.InvalidTxnState)
	if k.want("abort of nothing", p.abort(5), nil); p.epoch != 1 {
		k.t.Errorf("an abort of nothing gives the epoch %d", p.epoch)
	}
	for i, commit := range []bool{true, false, true} {
		for partition := range int32(3) {
			k.want("produce", p.produce(12, partition, 0, fmt.Sprint(i)), nil)
		}
		before, retry := p, p
		if k.want("end", p.end(5, commit), nil); p.id != before.id || p.epoch != before.epoch+1 {
			k.t.Errorf("producer %d.%d follows %d.%d", p.id, p.epoch, before.id, before.epoch)
		}
		if k.want("the same outcome", retry.end(5, commit), nil); retry != p {
			k.t.Errorf("the retry gets the epoch %d, and the first attempt got %d", retry.epoch, p.epoch)
		}
		refusal := map[bool]*kerr.Error{true: kerr.InvalidTxnState, false: kerr.ProducerFenced}[commit] // Kafka: INVALID_TXN_STATE for both
		k.want("the other outcome", before.end(5, !commit), refusal)
		if commit {
			k.want("Flink repeats the commit", before.commit(4), nil) // Kafka: PRODUCER_FENCED
		} else {
			k.want("version 4 repeats the abort", before.abort(4), kerr.ProducerFenced)
		}
	}
	delayed := p.with(p.id, p.epoch-1)
	k.want("produce", p.produce(12, 0, 0, "aborted"), nil)
	k.want("a delayed commit of the previous transaction", delayed.commit(5), kerr.ProducerFenced)
	k.want("abort", p.abort(5), nil)
	for partition := range int32(3) {
		k.wantCommitted("t", partition, "0", "2")
	}
}

func checkTransactionalProduce(k *rawKafka) {
	p := k.producer("a")
	k.want("nothing begun", p.produce(10, 0, 0, "x"), kerr.InvalidTxnState)
	k.want("nothing begun, version 11", p.produce(11, 0, 0, "x"), kerr.TransactionAbortable)
	k.want("add", p.add(3, 0), nil)
	k.want("not added", p.produce(10, 1, 0, "x"), kerr.InvalidTxnState)
	k.want("not added, version 11", p.produce(11, 1, 0, "x"), kerr.TransactionAbortable)
	k.want("produce", p.produce(3, 0, 0, "a"), nil)
	k.want("a retry", p.produce(11, 0, 0, "a"), nil)
	k.want("a gap in the sequence", p.produce(11, 0, 2, "x"), kerr.OutOfOrderSequenceNumber)
	k.want("the next batch", p.produce(11, 0, 1, "b"), nil)

	req := p.produceRequest(11, 0, 2, "x")
	req.TransactionID = nil
	k.want("no transactional id", k.submit(req), kerr.TransactionalIDAuthorizationFailed)
	req.Topics[0].Partitions[0].Records = oneRecordBatch(0, p.id, p.epoch, 2, "x")
	k.want("a plain batch during the transaction", k.submit(req), kerr.InvalidTxnState)
	req.Topics[0].Partitions[0].Records = oneRecordBatch(0, -1, -1, -1, "plain")
	k.want("a batch of another producer", k.submit(req), nil)
	req = p.produceRequest(11, 0, 2, "x")
	req.Topics[0].Partitions[0].Records = oneRecordBatch(transactionalBatch|controlBatch, p.id, p.epoch, 2, "x")
	k.want("a marker", k.submit(req), kerr.InvalidRecord)

	if open := k.fetch("t", 0); open.LastStableOffset != 0 || open.HighWatermark != 3 || len(open.RecordBatches) > 0 {
		k.t.Errorf("the open transaction: stable up to %d of %d, %d bytes", open.LastStableOffset, open.HighWatermark, len(open.RecordBatches))
	}
	k.want("commit", p.commit(4), nil)
	k.wantCommitted("t", 0, "a", "b", "plain")
	k.wantCommitted("t", 1)
}

// A batch that arrives after its transaction has ended must not open one that nobody ends. Its connection may hold a grant, or not.
func checkDelayedProduce(k *rawKafka) {
	p := k.producer("a")
	k.want("add", p.addAll(3, 0, 1)[0], nil)
	k.want("produce", p.produce(11, 0, 0, "aborted"), nil)
	k.want("abort", p.abort(4), nil)
	p.awaitState("CompleteAbort")
	k.want("after earlier batches", p.produce(11, 0, 1, "late"), kerr.TransactionAbortable)
	k.want("as the first batch", p.produce(10, 1, 0, "late"), kerr.InvalidTxnState)

	p = k.producer("b")
	delayed := p
	k.want("produce", p.produce(12, 0, 0, "aborted"), nil)
	k.want("abort", p.abort(5), nil)
	k.want("the next transaction", p.produce(12, 0, 0, "committed"), nil)
	k.want("during the next transaction", delayed.produce(12, 0, 1, "late"), kerr.InvalidProducerEpoch)
	k.want("in another partition", delayed.produce(12, 1, 0, "late"), kerr.InvalidProducerEpoch)
	k.want("commit", p.commit(5), nil)
	k.wantCommitted("t", 0, "committed")
	k.wantCommitted("t", 1)
}

func checkTransactionTimeout(k *rawKafka) {
	p := rawProducer{k, "a", -1, -1, "t"}
	k.want("init", p.init(5, 3*time.Second), nil)
	k.want("produce", p.produce(12, 0, 0, "aborted"), nil)
	k.want("offset", p.sendOffset(5, "g", 1), nil)
	p.awaitState("CompleteAbort")
	k.wantCommitted("t", 0)
	p.wantOffset("g", -1)
	k.want("produce after the timeout", p.produce(12, 0, 1, "x"), kerr.InvalidProducerEpoch)
	k.want("commit 4 after the timeout", p.commit(4), kerr.ProducerFenced)
	k.want("commit 5 after the timeout", p.commit(5), kerr.ProducerFenced) // Kafka: INVALID_TXN_STATE until KAFKA-20785
	k.want("init with the old pair", p.init(5, time.Minute), nil)
	k.want("produce", p.produce(12, 0, 0, "committed"), nil)
	k.want("commit", p.commit(5), nil)
	k.wantCommitted("t", 0, "committed")
}

func checkTransactionalOffsets(k *rawKafka) {
	p := k.producer("a")
	k.want("not added", p.sendOffset(3, "g", 1), kerr.InvalidTxnState)
	k.want("not added, version 4", p.sendOffset(4, "g", 1), kerr.TransactionAbortable)
	committed := int64(-1)
	for version := range int16(6) {
		offset, commit := int64(10+version), version != 2
		if version < 5 {
			k.want("add", p.addOffsets(version, "g"), nil)
		}
		k.want("offset", p.sendOffset(version, "g", offset), nil)
		if got, code := p.fetchOffset("g", false); got != committed || code != 0 {
			k.t.Errorf("without require_stable: offset %d and error %d, want %d", got, code, committed)
		}
		if got, code := p.fetchOffset("g", true); got != -1 || code != kerr.UnstableOffsetCommit.Code {
			k.t.Errorf("with require_stable: offset %d and error %d", got, code)
		}
		if committed >= 0 {
			all := &kmsg.OffsetFetchRequest{Version: 8, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}}}
			resp := k.at(k.coordinator(groupKey, "g")()).call(all).(*kmsg.OffsetFetchResponse)
			k.want("all offsets", resp.Groups[0].Topics[0].Partitions[0].ErrorCode, kerr.UnstableOffsetCommit)
		}
		if k.want("end", p.end(version, commit), nil); commit {
			committed = offset
		}
		p.wantOffset("g", committed)
	}
	req := p.offsetRequest(5, "g", 1)
	req.Topics[0].Partitions[0].Partition = 3
	k.want("an unknown partition", k.submitOffset(req), kerr.UnknownTopicOrPartition)
	req = p.offsetRequest(5, "g", 1)
	req.Topics[0].Partitions[0].Metadata = new(string(make([]byte, 4097)))
	k.want("large metadata", k.submitOffset(req), kerr.OffsetMetadataTooLarge)
}

func checkOffsetsOfMembers(k *rawKafka) {
	join := &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", SessionTimeoutMillis: 60000, RebalanceTimeoutMillis: 60000, InstanceID: new("instance"), ProtocolType: "raw",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
	member := routed(k, k.coordinator(groupKey, "g"), join, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	k.want("join", member.ErrorCode, nil)
	p := k.producer("a")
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
		req := p.offsetRequest(5, "g", int64(len(tc.what)))
		req.MemberID, req.InstanceID, req.Generation = tc.member, tc.instance, tc.generation
		k.want(tc.what, k.submitOffset(req), tc.want)
	}
	req := p.offsetRequest(5, "unknown", 1)
	req.MemberID, req.Generation = member.MemberID, member.Generation
	k.want("an unknown group", k.submitOffset(req), kerr.IllegalGeneration)
	k.want("commit", p.commit(5), nil)
	p.wantOffset("g", int64(len("the member, before the assignment")))
}

func checkLaterOffsetChanges(k *rawKafka) {
	p := k.producer("a")
	plainCommit := func(group string, offset int64) {
		req := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
		}}
		code := func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
		k.want("OffsetCommit", code(routed(k, k.coordinator(groupKey, group), req, code)), nil)
	}
	want := map[string]int64{"kept": 2, "committed": 3, "offset deleted": -1, "group deleted": -1}
	for group := range want {
		plainCommit(group, 1)
		k.want("offset", p.sendOffset(5, group, 2), nil)
	}
	plainCommit("committed", 3)
	deleted := k.at(k.coordinator(groupKey, "offset deleted")()).call(&kmsg.OffsetDeleteRequest{
		Group: "offset deleted", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}},
	})
	k.want("OffsetDelete", deleted.(*kmsg.OffsetDeleteResponse).ErrorCode, nil)
	deleted = k.at(k.coordinator(groupKey, "group deleted")()).call(&kmsg.DeleteGroupsRequest{Groups: []string{"group deleted"}})
	k.want("DeleteGroups", deleted.(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode, nil)
	k.want("commit", p.commit(5), nil)
	p.awaitState("CompleteCommit")
	for group, offset := range want {
		p.wantOffset(group, offset)
	}
}

func describeProducers(k *rawKafka, topic string, partition int32) kmsg.DescribeProducersResponseTopicPartition {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}}
	code := func(r *kmsg.DescribeProducersResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	return routed(k, k.leader("t", 0), req, code).Topics[0].Partitions[0]
}

func checkDescribeTransactions(k *rawKafka) {
	p := k.producer("a")
	want := kmsg.DescribeTransactionsResponseTransactionState{
		TransactionalID: "a", State: "Empty", TimeoutMillis: 60000, StartTimestamp: -1, ProducerID: p.id, ProducerEpoch: p.epoch,
	}
	if got := p.describe(); !reflect.DeepEqual(got, want) {
		k.t.Errorf("got %+v, want %+v", got, want)
	}
	began := time.Now().UnixMilli()
	k.want("add", p.add(3, 2), nil)
	k.want("add", p.add(3, 0), nil)
	k.want("produce", p.produce(11, 0, 0, "a"), nil)
	k.want("produce", p.produce(11, 0, 1, "b"), nil)
	got := p.describe()
	if got.State != "Ongoing" || got.StartTimestamp < began || got.StartTimestamp > time.Now().UnixMilli() || len(got.Topics) != 1 ||
		got.Topics[0].Topic != "t" || !slices.Equal(slices.Sorted(slices.Values(got.Topics[0].Partitions)), []int32{0, 2}) {
		k.t.Errorf("the open transaction, which began at %d: %+v", began, got)
	}
	wantProducer := func(start int64) {
		k.t.Helper()
		active := describeProducers(k, "t", 0).ActiveProducers
		if len(active) != 1 || active[0].ProducerID != p.id || active[0].ProducerEpoch != int32(p.epoch) || active[0].LastSequence != 1 ||
			active[0].LastTimestamp < began || active[0].LastTimestamp > time.Now().UnixMilli() || active[0].CurrentTxnStartOffset != start {
			k.t.Errorf("got %+v, want producer %d with a transaction at %d", active, p.id, start)
		}
	}
	wantProducer(0)
	k.want("commit", p.commit(4), nil)
	p.awaitState("CompleteCommit")
	if got := p.describe(); len(got.Topics) > 0 {
		k.t.Errorf("the completed transaction: %+v", got)
	}
	wantProducer(-1)
	k.want("an unknown topic", describeProducers(k, "missing", 0).ErrorCode, kerr.UnknownTopicOrPartition)
	k.want("an unknown partition", describeProducers(k, "t", 3).ErrorCode, kerr.UnknownTopicOrPartition)
}

// listTransactions asks all nodes. It returns their ids, sorted, and the last response.
func listTransactions(k *rawKafka, change func(*kmsg.ListTransactionsRequest)) (ids []string, resp *kmsg.ListTransactionsResponse) {
	req := &kmsg.ListTransactionsRequest{Version: 2, DurationFilterMillis: -1}
	change(req)
	for _, b := range k.metadata("t").Brokers {
		node := func() string { return fmt.Sprint(b.Host, ":", b.Port) }
		resp = routed(k, node, req, func(r *kmsg.ListTransactionsResponse) int16 { return r.ErrorCode })
		for _, state := range resp.TransactionStates {
			ids = append(ids, state.TransactionalID)
		}
	}
	slices.Sort(ids)
	return ids, resp
}

func checkListTransactions(k *rawKafka) {
	type request = kmsg.ListTransactionsRequest
	k.producer("empty")
	old, recent := k.producer("open-old"), k.producer("open-recent")
	k.want("add", old.add(3, 0), nil)
	time.Sleep(4 * time.Second) // the age of the transaction
	k.want("add", recent.add(3, 0), nil)
	for what, tc := range map[string]struct {
		change func(*request)
		want   []string
	}{
		"version 0":        {func(r *request) { r.Version = 0 }, []string{"empty", "open-old", "open-recent"}},
		"states":           {func(r *request) { r.StateFilters = []string{"Empty", "Dead"} }, []string{"empty"}},
		"an unknown state": {func(r *request) { r.StateFilters = []string{"ongoing"} }, nil},
		"producer ids":     {func(r *request) { r.ProducerIDFilters = []int64{1 << 62, old.id, -5} }, []string{"open-old"}},
		"duration":         {func(r *request) { r.DurationFilterMillis = 3000 }, []string{"empty", "open-old"}},
		"pattern":          {func(r *request) { r.TransactionalIDPattern = new("open-.*") }, []string{"open-old", "open-recent"}},
		"part of an id":    {func(r *request) { r.TransactionalIDPattern = new("open|empty") }, []string{"empty"}},
	} {
		if got, _ := listTransactions(k, tc.change); !slices.Equal(got, tc.want) {
			k.t.Errorf("%s: got %q, want %q", what, got, tc.want)
		}
	}
	_, resp := listTransactions(k, func(r *request) { r.StateFilters = []string{"Ongoing", "Dead", "other"} })
	if !slices.Equal(resp.UnknownStateFilters, []string{"other"}) {
		k.t.Errorf("unknown states: %q", resp.UnknownStateFilters)
	}
	_, resp = listTransactions(k, func(r *request) { r.TransactionalIDPattern = new("a)(b") })
	k.want("an invalid pattern", resp.ErrorCode, kerr.InvalidRegularExpression)
}
