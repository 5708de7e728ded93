package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// cluster is Whippet, or Apache Kafka if it has no nodes. The tests observe it with franz-go.
type cluster struct {
	nodes   []*localnode.Node // by broker id
	brokers string            // the bootstrap servers, separated by commas
	client  *kgo.Client
	admin   *kadm.Client
}

func startWhippet(t *testing.T, nodes int, more ...string) *cluster {
	settings := "kafka.anonymous_user = \"iggy\"\n" + strings.Join(more, "\n") + "\n"
	executable, err := filepath.Abs(whippet)
	check(t, err)
	if nodes == 1 {
		node, err := localnode.Start(deadline(t), localnode.Config{
			Executable: executable, Dir: t.ArtifactDir(), Name: "node", Address: "127.0.0.1:0", HTTP: "127.0.0.1:0",
			Settings: settings + "kafka.address = \"127.0.0.1:0\"\nquic.enabled = false\nwebsocket.enabled = false\n",
		})
		check(t, err)
		t.Cleanup(func() { check(t, node.Stop()) })
		return connect(t, node.Addresses().Kafka, node)
	}
	ports, release, err := localnode.KafkaPorts(0, nodes)
	check(t, err)
	t.Cleanup(release)
	started, err := localnode.StartCluster(deadline(t), localnode.ClusterConfig{
		Executable: executable, Dir: t.ArtifactDir(), Nodes: nodes, KafkaPorts: ports, Settings: settings,
	})
	check(t, err)
	t.Cleanup(func() { _ = started.Stop() }) // a node may have been killed
	var brokers []string
	for _, port := range ports {
		brokers = append(brokers, fmt.Sprint("127.0.0.1:", port))
	}
	return connect(t, strings.Join(brokers, ","), started.Nodes()...)
}

func connect(t *testing.T, brokers string, nodes ...*localnode.Node) *cluster {
	c := &cluster{nodes: nodes, brokers: brokers}
	var err error
	c.client, err = c.newClient()
	check(t, err)
	t.Cleanup(c.client.Close)
	c.admin = kadm.NewClient(c.client)
	return c
}

func (c *cluster) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(c.brokers, ",")...))...)
}

// open is newClient for a client that lasts until the end of the test.
func (c *cluster) open(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := c.newClient(append(options, kgo.MetadataMinAge(time.Second))...)
	check(t, err)
	t.Cleanup(client.Close)
	return client
}

// connection is the connection string of Whippet's root user, for the first node that is running.
func (c *cluster) connection() string {
	for _, node := range c.nodes {
		select {
		case <-node.Process().Done():
		default:
			return "iggy://iggy:iggy@" + node.Address()
		}
	}
	panic("no node is running")
}

// cli returns a command line of Whippet's CLI.
func (c *cluster) cli(args ...string) []string {
	return slices.Concat([]string{whippet}, args, []string{"--connect", c.connection()})
}

func (c *cluster) restart(t *testing.T, broker int32) {
	t.Helper()
	check(t, c.nodes[broker].Relaunch(deadline(t)))
	check(t, c.nodes[broker].Await(deadline(t)))
}

// createTopic takes configs of the form KEY=VALUE.
func (c *cluster) createTopic(t *testing.T, topic string, partitions int32, configs ...string) {
	t.Helper()
	byKey := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		byKey[key] = &value
	}
	_, err := c.admin.CreateTopic(deadline(t), partitions, -1, byKey, topic)
	check(t, err)
}

func (c *cluster) setConfig(t *testing.T, topic, name, value string) {
	t.Helper()
	altered, err := c.admin.AlterTopicConfigs(deadline(t), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	check(t, err)
	check(t, altered[0].Err)
}

// deleteRecords moves the start of each partition to its end.
func (c *cluster) deleteRecords(t *testing.T, topic string) {
	t.Helper()
	deleted, err := c.admin.DeleteRecords(deadline(t), c.ends(t, topic))
	check(t, errors.Join(err, deleted.Error()))
}

// produce sends records whose keys equal their values.
func (c *cluster) produce(t *testing.T, topic string, values ...string) {
	t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)})
	}
	check(t, c.client.ProduceSync(deadline(t), records...).FirstErr())
}

// beginTransaction sends a record with a new producer, and leaves its transaction open.
func (c *cluster) beginTransaction(t *testing.T, id, topic, value string) *kgo.Client {
	t.Helper()
	producer, err := c.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	check(t, err)
	t.Cleanup(producer.Close)
	check(t, producer.BeginTransaction())
	check(t, producer.ProduceSync(deadline(t), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	return producer
}

// fetchAll returns the records that a topic has now, ordered by partition and offset. That includes uncommitted records, but no
// transaction markers.
func (c *cluster) fetchAll(ctx context.Context, topic string) (records []*kgo.Record, err error) {
	consumer, err := c.newClient(kgo.ConsumeTopics(topic), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	ends, err := kadm.NewClient(consumer).ListEndOffsets(ctx, topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return nil, err
	}
	unread := ends[topic]
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset == 0 {
			delete(unread, end.Partition)
		}
	})
	for len(unread) > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil && !kerr.IsRetriable(err) {
			return nil, fmt.Errorf("read %s: %w", topic, err)
		}
		for record := range fetches.RecordsAll() {
			if !record.Attrs.IsControl() {
				records = append(records, record)
			}
			if record.Offset+1 >= unread[record.Partition].Offset {
				delete(unread, record.Partition)
			}
		}
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return records, nil
}

// awaitRecords reads a topic until accept is satisfied, and returns the records.
func (c *cluster) awaitRecords(t *testing.T, topic string, accept func([]*kgo.Record) error) (records []*kgo.Record) {
	t.Helper()
	eventually(t, "the records of "+topic, func(ctx context.Context) (err error) {
		if records, err = c.fetchAll(ctx, topic); err != nil {
			return err
		}
		return accept(records)
	})
	return records
}

func (c *cluster) records(t *testing.T, topic string) []*kgo.Record {
	t.Helper()
	return c.awaitRecords(t, topic, func([]*kgo.Record) error { return nil })
}

func values(records []*kgo.Record) (values []string) {
	for _, record := range records {
		values = append(values, string(record.Value))
	}
	return values
}

// awaitCommitted waits until a group has committed the end of each partition of a topic that has records.
func (c *cluster) awaitCommitted(t *testing.T, group, topic string) {
	t.Helper()
	eventually(t, "the offsets of "+group, func(ctx context.Context) error {
		ends, endsErr := c.admin.ListEndOffsets(ctx, topic)
		committed, err := c.admin.FetchOffsets(ctx, group)
		err = errors.Join(err, endsErr, ends.Error(), committed.Error())
		for partition, end := range ends[topic] {
			if at := committed[topic][partition].At; at != end.Offset {
				err = errors.Join(err, fmt.Errorf("partition %d: committed %d, the end is %d", partition, at, end.Offset))
			}
		}
		return err
	})
}

// firstPartition asks a node for the state of partition 0. It fails during an election.
func (c *cluster) firstPartition(ctx context.Context, topic string) (kadm.PartitionDetail, error) {
	fresh, err := c.newClient() // a client caches metadata
	if err != nil {
		return kadm.PartitionDetail{}, err
	}
	defer fresh.Close()
	topics, err := kadm.NewClient(fresh).ListTopics(ctx, topic)
	partition := topics[topic].Partitions[0]
	return partition, errors.Join(err, topics[topic].Err, partition.Err)
}

// leader returns the broker that leads partition 0.
func (c *cluster) leader(t *testing.T, topic string) int32 {
	t.Helper()
	var partition kadm.PartitionDetail
	eventually(t, "a leader of "+topic, func(ctx context.Context) (err error) {
		partition, err = c.firstPartition(ctx, topic)
		return err
	})
	return partition.Leader
}

func (c *cluster) coordinator(t *testing.T, group string) (broker int32) {
	t.Helper()
	eventually(t, "a coordinator of "+group, func(ctx context.Context) error {
		found := c.admin.FindGroupCoordinators(ctx, group)[group]
		broker = found.NodeID
		return found.Err
	})
	return broker
}

// transactions returns the transactional ids in the given states, or in any.
func (c *cluster) transactions(ctx context.Context, states ...string) ([]kadm.ListedTransaction, error) {
	listed, err := c.admin.ListTransactions(ctx, nil, states)
	return listed.Sorted(), err
}

// heldBack returns the number of offsets of a topic that open transactions hide from read_committed consumers.
func (c *cluster) heldBack(ctx context.Context, topic string) (offsets int64, err error) {
	ends, endsErr := c.admin.ListEndOffsets(ctx, topic)
	stable, err := c.admin.ListCommittedOffsets(ctx, topic)
	ends.Each(func(end kadm.ListedOffset) { offsets += max(0, end.Offset-stable[topic][end.Partition].Offset) })
	return offsets, errors.Join(err, endsErr, ends.Error(), stable.Error())
}

func (c *cluster) awaitStable(t *testing.T, topic string) {
	t.Helper()
	eventually(t, "the end of all transactions in "+topic, func(ctx context.Context) error {
		held, err := c.heldBack(ctx, topic)
		if held > 0 {
			err = errors.Join(err, fmt.Errorf("%d offsets are held back", held))
		}
		return err
	})
}

// committedValues reads a topic with kcat, up to its first open transaction.
func (c *cluster) committedValues(t *testing.T, topic string) []string {
	t.Helper()
	return strings.Fields(run(t, "", "kcat", "-b", c.brokers, "-C", "-t", topic, "-e", "-X", "check.crcs=true",
		"-X", "isolation.level=read_committed"))
}

// moveLeader reassigns partition 0 to the three brokers after its leader, and elects the first of them. With more than three nodes that
// also moves replicas.
func (c *cluster) moveLeader(t *testing.T, topic string) {
	t.Helper()
	from, n := c.leader(t, topic), int32(len(c.nodes))
	replicas := []int32{(from + 1) % n, (from + 2) % n, (from + 3) % n}
	eventually(t, "a reassignment", func(ctx context.Context) error {
		result, err := c.admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
		return errors.Join(err, result.Error())
	})
	eventually(t, "the new leader", func(ctx context.Context) error {
		result, electErr := c.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		now, err := c.firstPartition(ctx, topic)
		if err != nil || now.Leader != replicas[0] || !slices.Equal(sorted(now.Replicas), sorted(replicas)) {
			return errors.Join(fmt.Errorf("%+v, want replicas %v", now, replicas), err, electErr, result[topic][0].Err)
		}
		return nil
	})
}
