package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// beyondOpening is a timeout that has not ended when a fixture is opened; see clockAfterRecording.
const beyondOpening = 12 * time.Hour

var groupProtocols = map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}}

// writeGroups leaves a running member of each protocol, which has committed one of two records.
func writeGroups(t *testing.T, s *site, name string) {
	topic := s.createTopic(t, "read-"+name, nil)
	s.produce(t, topic, "read", "unread")
	for protocol, opts := range groupProtocols {
		member := kafkaClient(t, s.address(),
			append(opts, kgo.ConsumerGroup(protocol+"-"+name), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
		t.Cleanup(member.Close)
		fetches := member.PollRecords(bounded(t), 1)
		must(t, fetches.Err())
		must(t, member.CommitRecords(bounded(t), fetches.Records()...))
	}
}

func checkGroups(t *testing.T, s *site, name string) {
	topic, classic, consumer := "read-"+name, "classic-"+name, "consumer-"+name
	s.awaitOffset(t, classic, topic, 1)
	s.awaitOffset(t, consumer, topic, 1)
	if s.restored() {
		return
	}
	want := fmt.Sprintf("Stable [{%s [0]}]", topic)
	awaitText(t, want, func(ctx context.Context) (string, error) {
		groups, err := s.admin.DescribeGroups(ctx, classic)
		return fmt.Sprint(groups[classic].State, " ", groups.AssignedPartitions().Sorted()), err
	})
	awaitText(t, want, func(ctx context.Context) (string, error) {
		groups, err := s.admin.DescribeConsumerGroups(ctx, consumer)
		return fmt.Sprint(groups[consumer].State, " ", groups.AssignedPartitions().Sorted()), err
	})
}

// writeOpenTransaction commits, aborts and commits, and then leaves a transaction open with a record and a group's offset.
func writeOpenTransaction(t *testing.T, s *site, name string) {
	ctx, topic := bounded(t), s.createTopic(t, "transactions-"+name, nil)
	writeTransactions(t, s.address(), topic)
	cl := kafkaClient(t, s.address(), kgo.TransactionalID(name), kgo.TransactionTimeout(beyondOpening))
	defer cl.Close()
	must(t, cl.BeginTransaction())
	open := &kgo.Record{Topic: topic, Value: []byte("open")}
	must(t, cl.ProduceSync(ctx, open).FirstErr())
	topics, err := s.admin.ListTopics(ctx, topic)
	must(t, err)
	pending, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: name, ProducerID: open.ProducerID, ProducerEpoch: open.ProducerEpoch, Group: "pipeline-" + name, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5, LeaderEpoch: -1}}},
		},
	}).RequestWith(ctx, cl)
	must(t, err)
	must(t, kerr.ErrorForCode(pending.Topics[0].Partitions[0].ErrorCode))
	s.save(t, "commit-"+name, [2]int64{open.ProducerID, int64(open.ProducerEpoch)})
}

// checkOpenTransaction commits the recorded transaction, as Flink does when it restores a checkpoint.
func checkOpenTransaction(t *testing.T, s *site, name string) {
	topic := "transactions-" + name
	checkTransactions(t, s.address(), topic)
	s.awaitValues(t, topic, "[0=first 4=last]")
	s.awaitOffset(t, "pipeline-"+name, topic, -1)
	if s.restored() {
		return
	}
	var producer [2]int64
	s.load(t, "commit-"+name, &producer)
	commit := kmsg.EndTxnRequest{TransactionalID: name, ProducerID: producer[0], ProducerEpoch: int16(producer[1]), Commit: true}
	ended, err := commit.RequestWith(bounded(t), s.kafka)
	must(t, err)
	must(t, kerr.ErrorForCode(ended.ErrorCode))
	s.awaitValues(t, topic, "[0=first 4=last 6=open]")
	s.awaitOffset(t, "pipeline-"+name, topic, 5)
}

func writeAccess(t *testing.T, s *site, name string) {
	_, err := s.client.CreateUser(bounded(t), wire.CreateUser{Username: name, Password: oldPassword, Status: wire.UserActive})
	must(t, err)
	s.createTopic(t, name+"-allowed", nil)
	s.createTopic(t, name+"-denied", nil)
	runCommand(t, s.cluster, "acl", "add", "--allow-principal", name, "--operation=write", "--topic", name, "--resource-pattern-type=prefixed")
	runCommand(t, s.cluster, "acl", "add", "--deny-principal", name, "--operation=write", "--topic", name+"-denied")
	runCommand(t, s.cluster, "quota", "set", "--user", name, "producer_byte_rate=123456")
}

func checkAccess(t *testing.T, s *site, name string) {
	ctx := bounded(t)
	user, _ := s.cluster.Client(t, 0, client.WithCredentials(name, oldPassword))
	for topic, want := range map[string]error{name + "-allowed": nil, name + "-denied": wire.ErrUnauthorized} {
		if _, err := user.Send(ctx, "kafka", topic, wire.PartitionID(0), client.Message{Payload: []byte("x")}); !errors.Is(err, want) {
			t.Errorf("send to %s: got %v, want %v", topic, err, want)
		}
	}
	quotas, err := s.admin.DescribeClientQuotas(ctx, true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &name}})
	must(t, err)
	if len(quotas) != 1 || !slices.Equal(quotas[0].Values, kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 123456}}) {
		t.Errorf("quotas: %v", quotas)
	}
}

// writeQueue leaves an ordered queue in which a1 and c1 are accepted, b1 is locked, b2 waits for it, and d1 has not been delivered.
func writeQueue(t *testing.T, s *site, name string) {
	ctx, topic := bounded(t), s.createTopic(t, "jobs-"+name, nil)
	config := client.QueueConfig{OrderByKey: true, LockDuration: beyondOpening, DeadLetterTopic: s.createTopic(t, "dead-"+name, nil)}
	must(t, s.client.CreateQueue(ctx, "kafka", topic, name, config))
	s.produce(t, topic, "a1", "b1", "b2", "c1")
	queue := s.client.Queue("kafka", topic, name)
	receipts := receive(t, queue, "a1", "b1", "c1")
	acknowledge(t, queue, wire.AckAccept, receipts[0], receipts[2])
	s.produce(t, topic, "d1")
	s.save(t, "receipt-"+name, receipts[1])
}

func checkQueue(t *testing.T, s *site, name string) {
	queue := s.client.Queue("kafka", "jobs-"+name, name)
	var locked wire.Receipt
	switch {
	case s.restored() && s.release == thirdRelease: // its backups have only the lowest unfinished offset
		locked = receive(t, queue, "b1", "c1", "d1")[0]
	case s.restored():
		locked = receive(t, queue, "b1", "d1")[0]
	default:
		receive(t, queue, "d1")
		s.load(t, "receipt-"+name, &locked)
	}
	acknowledge(t, queue, wire.AckRenew, locked)
	acknowledge(t, queue, wire.AckReject, locked)
	s.awaitValues(t, "dead-"+name, fmt.Sprintf("[%d=b1]", s.afterGap(0)))
	receive(t, queue, "b2")
}

// receive checks the next deliveries of a queue, and returns their receipts.
func receive(t *testing.T, queue *client.Queue, want ...string) (receipts []wire.Receipt) {
	t.Helper()
	var got []string
	for ctx := bounded(t); len(got) < len(want); {
		deliveries, err := queue.Receive(ctx, 10, time.Second)
		must(t, err)
		for _, d := range deliveries {
			got, receipts = append(got, string(d.Payload)), append(receipts, d.Receipt)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("received %q, want %q", got, want)
	}
	return receipts
}

func acknowledge(t *testing.T, queue *client.Queue, kind wire.AckKind, receipts ...wire.Receipt) {
	t.Helper()
	for _, receipt := range receipts {
		must(t, queue.Acknowledge(bounded(t), wire.Acknowledgement{Receipt: receipt, Count: 1, Kind: kind}))
	}
}

// writeMirror leaves a running mirror of a topic with offset gaps, and of a group.
func writeMirror(t *testing.T, s *site, name string) {
	topic := s.source.createTopic(t, "mirrored-"+name, nil)
	writeTransactions(t, s.source.address(), topic)
	s.source.commit(t, topic, 1)
	must(t, s.client.CreateMirror(bounded(t), wire.MirrorSettings{
		Name: name, Profile: "source", Bootstrap: []string{s.source.address()}, Topics: topic, Groups: topic, Forward: true,
	}))
	s.awaitValues(t, topic, "[0=first 4=last]")
	s.awaitOffset(t, topic, topic, 1)
}

func checkMirror(t *testing.T, s *site, name string) {
	topic := "mirrored-" + name
	s.awaitValues(t, topic, "[0=first 4=last]")
	s.awaitOffset(t, topic, topic, 1)
	s.produce(t, topic, "new") // a restored topic is an ordinary one
	s.awaitValues(t, topic, fmt.Sprintf("[0=first 4=last %d=new]", s.afterGap(6)))
	if !s.restored() {
		s.source.awaitValues(t, topic, fmt.Sprintf("[0=first 4=last %d=new]", s.afterGap(6)))
		runCommand(t, s.cluster, "mirror", "verify", name)
	}
}

// commit stores an offset of the group that has the topic's name.
func (s *site) commit(t *testing.T, topic string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	must(t, s.admin.CommitAllOffsets(bounded(t), topic, offsets))
}

// writeTiered leaves two objects that are the only copies of their messages, and a committed offset.
func writeTiered(t *testing.T, s *site, name string) {
	topic := s.createTopic(t, "tiered-"+name, map[string]*string{
		"remote.storage.enable": new("true"), "local.retention.ms": new("1000"), "segment.ms": new("1000"),
	})
	for offset, value := range []string{"oldest", "old"} {
		s.produce(t, topic, value)
		harness.Eventually(t, 3*time.Minute, "the offload", func(ctx context.Context) error {
			status, err := s.client.TieredTopic(ctx, "kafka", topic)
			if err == nil && status.Partitions[0].LocalStart <= uint64(offset) {
				err = fmt.Errorf("%+v", status.Partitions[0])
			}
			return err
		})
	}
	s.commit(t, topic, 1)
}

func checkTiered(t *testing.T, s *site, name string) {
	topic := "tiered-" + name
	status, err := s.client.TieredTopic(bounded(t), "kafka", topic)
	must(t, err)
	if !status.Enabled || !s.restored() && status.Partitions[0].LocalStart != 2 {
		t.Errorf("status: %+v", status)
	}
	s.produce(t, topic, "new")
	s.awaitValues(t, topic, fmt.Sprintf("[0=oldest 1=old %d=new]", s.afterGap(2)))
	runCommand(t, s.cluster, "tier", "verify", "--deep", topic)
}

// save stores in the fixture what a client would remember.
func (s *site) save(t *testing.T, name string, value any) {
	b, err := json.Marshal(value)
	must(t, err)
	writeFile(t, filepath.Join(s.files, name+".json"), b)
}

func (s *site) load(t *testing.T, name string, value any) {
	must(t, json.Unmarshal(readFile(t, filepath.Join(s.files, name+".json")), value))
}
