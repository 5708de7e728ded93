package simulation

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// incidentPause is the time between two requests of an incident's client.
const incidentPause = 3 * time.Second

// committingGroup is the incident's Kafka group, and incidentCoordinator stores its offsets.
const committingGroup = "committing"

var incidentCoordinator = uint32(metadata.CoordinatorOf(committingGroup))

var errNothingNew = errors.New("there is no new message")

// startClients starts a producer, a reader, a Kafka group that commits, and a user who logs in.
func (s *scene) startClients() {
	holders := namesOf(s.holders)
	s.keepAsking(need{kind: needsSend, topic: incidentTopic}, holders, sendToIncident)
	s.keepAsking(need{kind: needsRead, topic: incidentTopic}, holders, readNewMessages())
	commits := need{kind: needsCommit, topic: wire.CoordinatorTopic, partition: incidentCoordinator}
	s.insist("commit an offset", commitToIncident) // the first commit of a cluster creates the coordinators
	s.await(time.Minute, func() string {
		if len(s.coordinatorHolders()) < min(3, len(s.members())) {
			return "a replica of the coordinator has not started"
		}
		return ""
	})
	s.keepAsking(commits, namesOf(s.coordinatorHolders()), commitToIncident)
	s.keepAsking(need{kind: needsLogin}, namesOf(s.metadataVoters()), func(ctx context.Context, _ *client.Client) error {
		c := s.newClient(s.reachable()...)
		defer s.closeClient(c)
		return c.Connect(ctx)
	})
}

// keepAsking starts a client that repeats a request until the incident is over. Its need waits from a request until the next success.
func (s *scene) keepAsking(n need, replicas []string, request func(context.Context, *client.Client) error) {
	s.running.Go(func() {
		c := s.newClient(s.reachable()...)
		defer s.closeClient(c)
		defer s.unmet.remove(n)
		for sleep(s.clientsCtx, incidentPause) {
			s.expect(n, replicas)
			if s.call(s.clientsCtx, "client", n.String(), connected(c, request)) == nil {
				s.unmet.remove(n)
			}
		}
	})
}

// metadataVoters returns all members if the cluster cannot describe its quorum.
func (s *scene) metadataVoters() []*node {
	c := s.newKafkaClient()
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	req := kmsg.DescribeQuorumRequest{
		Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}},
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil || len(resp.Nodes) == 0 {
		return s.members()
	}
	var hosts []string
	for _, voter := range resp.Nodes {
		for _, listener := range voter.Listeners {
			hosts = append(hosts, listener.Host)
		}
	}
	return slices.DeleteFunc(s.members(), func(n *node) bool { return !slices.Contains(hosts, n.host) })
}

func sendToIncident(ctx context.Context, c *client.Client) error {
	_, err := c.Send(ctx, incidentName, incidentName, wire.PartitionID(0), client.Message{Payload: make([]byte, 8<<10)})
	return err
}

func commitToIncident(ctx context.Context, c *client.Client) error {
	return c.SetKafkaOffsets(ctx, incidentName, incidentName, committingGroup, []wire.KafkaOffset{{}})
}

// readNewMessages returns a request that fails unless it makes progress. The producer always has more to send.
func readNewMessages() func(context.Context, *client.Client) error {
	var next uint64
	return func(ctx context.Context, c *client.Client) error {
		polled, err := c.Poll(ctx, client.PollRequest{Stream: incidentName, Topic: incidentName, Strategy: wire.FromOffset(next), Count: 100})
		if err != nil {
			return err
		}
		defer polled.Release()
		err = errNothingNew
		for m := range polled.Messages() {
			next = m.Offset + 1
			err = nil
		}
		return err
	}
}

func (s *scene) coordinatorHolders() []*node {
	return slices.DeleteFunc(s.members(), func(n *node) (lacks bool) {
		n.withDisk(func(disk *vfs.Mem) {
			lacks = !slices.ContainsFunc(coordinatorDirs(disk), func(dir coordinatorDir) bool { return dir.coordinator == incidentCoordinator })
		})
		return lacks
	})
}

func ignoreNotFound(err error) error {
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}
