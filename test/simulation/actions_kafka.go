package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/test/simulation/model"
)

var errNothingToDo = errors.New("nothing to do")

// operateWithKafka runs one command of an operator who uses Kafka's admin API.
func (s *step) operateWithKafka(what string, command func(context.Context, *kadm.Client) error) bool {
	dial, wait := s.operatorDialer()
	defer wait()
	admin := kadm.NewClient(s.newKafkaClientWith(dial, nil))
	defer admin.Close()
	err := s.callKafka(s.ctx, "operator", what, func(ctx context.Context) error { return command(ctx, admin) })
	s.log("operator", "%s: %v", what, err)
	return err == nil
}

// reassignWithKafka replaces one replica of a partition, and then asks for its preferred leader.
func reassignWithKafka(s *step) bool {
	topic, id := s.topic.kafkaName(), int32(s.partition)
	defer sleep(s.ctx, time.Second) // the move counts as in progress, for the coverage of overlaps
	return s.operateWithKafka("reassign", func(ctx context.Context, admin *kadm.Client) error {
		meta, err := admin.Metadata(ctx, topic)
		if err != nil {
			return err
		}
		replicas := meta.Topics[topic].Partitions[id].Replicas
		spare := slices.DeleteFunc(meta.Brokers.NodeIDs(), func(id int32) bool { return slices.Contains(replicas, id) })
		if len(replicas) == 0 || len(spare) == 0 {
			return errNothingToDo
		}
		replicas[s.rng.IntN(len(replicas))] = pick(s.rng, spare...)
		moved, err := admin.AlterPartitionAssignments(kadm.ForbidAlterRf(ctx), kadm.AlterPartitionAssignmentsReq{topic: {id: replicas}})
		if err = errors.Join(err, moved.Error()); err != nil {
			return err
		}
		sleep(ctx, upTo(s.rng, time.Second))
		_, _ = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {id: {}}}) // it may lead already, or not exist yet
		return nil
	})
}

// growWithAssignment adds a partition on nodes of the operator's choice.
func growWithAssignment(s *step) bool {
	t := s.topic
	if s.recreating.Swap(true) { // the new topic would have the old number of partitions
		return false
	}
	defer s.recreating.Store(false)
	id := t.partitions.Load()
	var assigned []int32
	added := s.operateWithKafka("add an assigned partition", func(ctx context.Context, admin *kadm.Client) error {
		meta, err := admin.Metadata(ctx, t.kafkaName())
		brokers, factor := meta.Brokers.NodeIDs(), len(meta.Topics[t.kafkaName()].Partitions[0].Replicas)
		if err != nil || factor == 0 || factor > len(brokers) {
			return errors.Join(err, errNothingToDo)
		}
		s.rng.Shuffle(len(brokers), func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
		assigned = brokers[:factor]
		s.expectNew(t.partition(id)).Done()
		c := s.newKafkaClient()
		defer c.Close()
		resp, err := (&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{
			{Topic: t.kafkaName(), Count: int32(id + 1), Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: assigned}}},
		}}).RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
	if added {
		t.partitions.Add(1)
		s.checkFounders(id, assigned)
	}
	return added
}

// checkFounders checks on which nodes a partition was created, which later moves do not change. A discard does, but it also raises the
// partition's first term.
func (s *step) checkFounders(id uint32, assigned []int32) {
	_ = s.operate("read the catalog", func(ctx context.Context, c *client.Client) error { // without it there is nothing to check
		exported, err := c.ExportCatalog(ctx)
		if err != nil {
			return err
		}
		cat, err := metadata.ReadBackup(exported)
		if err != nil {
			return err
		}
		if p, ok := cat.Partition(0, uint32(s.topic.id), id); ok && p.FirstTerm() == 0 {
			s.saw("checked")
			if fmt.Sprint(p.Founders()) != fmt.Sprint(slices.Sorted(slices.Values(assigned))) {
				s.fail(model.ActionsEnd, "%v was assigned to the nodes %d, but created on %d", s.topic.partition(id), assigned, p.Founders())
			}
		}
		return nil
	})
}

// checkListedBrokers checks that a node's Metadata has those nodes that it knows, and that were healthy less than 30 s ago. librdkafka's
// transactional producer blocks if its group coordinator is omitted.
func (s *step) checkListedBrokers(via *node, healthy []*node, since model.Time) {
	ctx, cancel := context.WithTimeout(s.ctx, 200*time.Millisecond)
	defer cancel()
	c := s.newSeedClient(s.dialer(clientHost), via, kgo.WithContext(ctx), kgo.SoftwareNameAndVersion("librdkafka", "2"))
	defer c.Close()
	known, err := (&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeFencedBrokers: true}).RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return
	}
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil || s.now()-since > 25*time.Second {
		return
	}
	for _, n := range healthy {
		isKnown := slices.ContainsFunc(known.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.Host == n.host })
		isListed := slices.ContainsFunc(meta.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.Host == n.host })
		if isKnown && !isListed && !n.leaving.Load() && !n.gone.Load() {
			s.fail(model.ClientsRecover, "%s omits %s from Metadata for librdkafka, although it was healthy at %v", via.name, n.name, since)
		}
	}
}
