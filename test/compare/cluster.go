package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/interop/apachekafka"
)

// cluster is a set of local brokers that speak Kafka's protocol. A broker's id is its index.
type cluster struct {
	servers

	control *kgo.Client
	admin   *kadm.Client // wraps control
	topics  int          // created so far
	native  []string     // the addresses for Whippet's own protocol; nil for Kafka
	http    []string     // where Whippet's nodes serve HTTP if it is enabled
	prefix  string       // of the next topic's name
	tls     *tls.Config  // of clients; nil = plain TCP
}

// freeAddresses returns distinct loopback addresses: for each of several purposes, one per node.
func freeAddresses(ctx context.Context, purposes, nodes int) ([][]string, error) {
	var all []string
	for len(all) < purposes*nodes {
		address, err := freeAddress(ctx)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return slices.Collect(slices.Chunk(all, nodes)), nil
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// clusterSettings lists the nodes for Whippet or Iggy, with the ports of each. A single node needs no list.
func clusterSettings(nodes int, ports func(node int) string) string {
	if nodes == 1 {
		return ""
	}
	text := "cluster.enabled = true\ncluster.nodes = [\n"
	for i := range nodes {
		text += fmt.Sprintf(`{ name = "n%d", ip = "127.0.0.1", replica_id = %[1]d, ports = { %s } },`+"\n", i, ports(i))
	}
	return text + "]\n"
}

// newWhippetCluster configures nodes with default settings, plus the given lines. If profiles names a directory, each node writes a CPU
// profile there.
func newWhippetCluster(ctx context.Context, program, dir, profiles string, nodes int, settings ...string) (*cluster, error) {
	if profiles != "" {
		if err := os.MkdirAll(profiles, 0o750); err != nil {
			return nil, err
		}
	}
	free, err := freeAddresses(ctx, 4, nodes)
	if err != nil {
		return nil, err
	}
	brokers, clients, peers, web := free[0], free[1], free[2], free[3]
	config := fmt.Sprintf(`http.enabled = false
quic.enabled = false
websocket.enabled = false
kafka.anonymous_user = "iggy"
kafka.address = %q
tcp.address = %q
http.address = %q
`, brokers[0], clients[0], web[0]) + strings.Join(settings, "")
	config += clusterSettings(nodes, func(i int) string {
		return fmt.Sprintf("kafka = %s, tcp = %s, tcp_replica = %s, http = %s",
			portOf(brokers[i]), portOf(clients[i]), portOf(peers[i]), portOf(web[i]))
	})
	file := filepath.Join(dir, "whippet.toml")
	command := func(node int) *exec.Cmd {
		id := strconv.Itoa(node)
		args := []string{"server", "--config", file, "--data", filepath.Join(dir, id), "--with-default-root-credentials"}
		if nodes > 1 {
			args = append(args, "--replica-id", id)
		}
		if profiles != "" {
			args = append(args, "--cpu-profile", filepath.Join(profiles, fmt.Sprintf("node-%d-of-%d.pprof", node, nodes)))
		}
		return exec.CommandContext(ctx, program, args...)
	}
	nodeSet := servers{name: "Whippet", dir: dir, addresses: brokers, command: command}
	return &cluster{servers: nodeSet, native: clients, http: web}, os.WriteFile(file, []byte(config), 0o600)
}

// newKafkaCluster configures and formats nodes that are both broker and controller. The two delays make Kafka remove a deleted topic's
// files promptly, which bounds the disk use and keeps their writeback out of the next measurement.
func newKafkaCluster(ctx context.Context, k *kafka, dir string, nodes int, settings ...string) (*cluster, error) {
	free, err := freeAddresses(ctx, 2, nodes)
	if err != nil {
		return nil, err
	}
	c := apachekafka.Cluster{
		Java: k.javaOptions("1g"), Dir: dir, Brokers: free[0], Controllers: free[1],
		Settings: "log.segment.delete.delay.ms=200\nlog.initial.task.delay.ms=200\n" + strings.Join(settings, ""),
	}
	if err := c.Format(ctx); err != nil {
		return nil, err
	}
	command := func(node int) *exec.Cmd { return exec.CommandContext(ctx, "java", c.Args(node)...) }
	return &cluster{servers: servers{name: "Kafka", dir: dir, addresses: c.Brokers, command: command}}, nil
}

// start launches the nodes that are down, and waits until each lists all of them.
func (c *cluster) start(ctx context.Context) (err error) {
	if c.admin == nil {
		if c.control, err = c.client(retryEvery(10 * time.Millisecond)...); err != nil {
			return err
		}
		c.admin = kadm.NewClient(c.control)
	}
	return c.launch(ctx, func() error {
		for i, broker := range c.control.SeedBrokers() {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker) // neither cached nor retried
			if err != nil {
				return err
			}
			if len(m.Brokers) < len(c.addresses) {
				return fmt.Errorf("broker %d lists %d of %d brokers", i, len(m.Brokers), len(c.addresses))
			}
		}
		return nil
	})
}

func (c *cluster) stop(graceful bool) {
	if c.admin != nil {
		c.admin.Close()
		c.admin = nil
	}
	c.servers.stop(graceful)
}

func (c *cluster) client(options ...kgo.Opt) (*kgo.Client, error) {
	if c.tls != nil {
		options = append(options, kgo.DialTLSConfig(c.tls))
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(c.addresses...))...)
}

// retryEvery replaces franz-go's backoff, which is up to 5 s.
func retryEvery(d time.Duration) []kgo.Opt {
	return []kgo.Opt{kgo.MetadataMinAge(d), kgo.RetryBackoffFn(func(int) time.Duration { return d })}
}

// retry calls try until it succeeds or ctx ends. It pauses for 1 % of the time so far, so that it hardly disturbs a slow start.
func retry(ctx context.Context, try func() error) error {
	for start := time.Now(); ; {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(max(5*time.Millisecond, time.Since(start)/100)):
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		}
	}
}

// createTopic creates a topic with a replica on every node, and waits until its partitions have leaders.
func (c *cluster) createTopic(ctx context.Context, partitions int, configs map[string]*string) (topic string, err error) {
	c.topics++
	topic = fmt.Sprintf("%sbench-%d", c.prefix, c.topics)
	err = retry(ctx, func() error {
		_, err := c.admin.CreateTopic(ctx, int32(partitions), int16(len(c.addresses)), configs, topic)
		if errors.Is(err, kerr.TopicAlreadyExists) { // by an attempt that timed out
			return nil
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return topic, retry(ctx, func() error {
		_, err := c.countRecords(ctx, topic)
		return err
	})
}

// countRecords adds up the end offsets of a topic.
func (c *cluster) countRecords(ctx context.Context, topic string) (n int, err error) {
	ends, err := c.admin.ListEndOffsets(ctx, topic)
	ends.Each(func(o kadm.ListedOffset) { n += int(o.Offset) })
	return n, errors.Join(err, ends.Error())
}

// awaitRecords waits until a topic has at least a number of records, and returns how many it has.
func (c *cluster) awaitRecords(ctx context.Context, topic string, least int) (n int, err error) {
	err = retry(ctx, func() (err error) {
		if n, err = c.countRecords(ctx, topic); err == nil && n < least {
			err = fmt.Errorf("%s has %d of %d records", topic, n, least)
		}
		return err
	})
	return n, err
}

// withTopic runs a measurement on a new topic. Then it deletes the topic and waits until the disk space is free.
func (c *cluster) withTopic(ctx context.Context, partitions int, limit time.Duration, measure func(context.Context, string) error) error {
	before, err := c.checkLeftOvers()
	if err != nil {
		return err
	}
	measuring, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	topic, err := c.createTopic(measuring, partitions, nil)
	if err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}
	err = measure(measuring, topic)
	c.removeTopic(ctx, topic, before)
	return err
}

// removeTopic deletes a topic, and waits until the disk use is what it was before.
func (c *cluster) removeTopic(ctx context.Context, topic string, before int64) {
	deleting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if _, err := c.admin.DeleteTopic(deleting, topic); err != nil {
		fmt.Fprintf(os.Stderr, "warning: %s has not deleted %s: %v\n", c.name, topic, err)
	}
	c.awaitRemoval(deleting, before)
}
