package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
)

// cluster is a set of local brokers that speak Kafka's protocol. A broker's id is its index.
type cluster struct {
	name      string
	dir       string
	addresses []string
	command   func(node int) *exec.Cmd
	processes []*process // nil for a node that is down
	control   *kgo.Client
	admin     *kadm.Client // wraps control
	topics    int          // created so far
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

// newWhippetCluster configures nodes with default settings. If profiles names a directory, each node writes a CPU profile there.
func newWhippetCluster(ctx context.Context, program, dir, profiles string, nodes int) (*cluster, error) {
	free, err := freeAddresses(ctx, 3, nodes)
	if err != nil {
		return nil, err
	}
	brokers, clients, peers := free[0], free[1], free[2]
	config := fmt.Sprintf(`http.enabled = false
quic.enabled = false
websocket.enabled = false
kafka.anonymous_user = "iggy"
kafka.address = %q
tcp.address = %q
`, brokers[0], clients[0])
	if nodes > 1 {
		config += "cluster.enabled = true\ncluster.nodes = [\n"
		for i := range nodes {
			config += fmt.Sprintf(`{ name = "n%d", ip = "127.0.0.1", replica_id = %[1]d, ports = { kafka = %s, tcp = %s, tcp_replica = %s } },`+"\n",
				i, portOf(brokers[i]), portOf(clients[i]), portOf(peers[i]))
		}
		config += "]\n"
	}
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
	return &cluster{name: "Whippet", dir: dir, addresses: brokers, command: command}, os.WriteFile(file, []byte(config), 0o600)
}

// newKafkaCluster configures and formats nodes that are both broker and controller. The two delays make Kafka remove a deleted topic's
// files promptly, which bounds the disk use and keeps their writeback out of the next measurement.
func newKafkaCluster(ctx context.Context, k *kafka, dir string, nodes int) (*cluster, error) {
	free, err := freeAddresses(ctx, 2, nodes)
	if err != nil {
		return nil, err
	}
	brokers, controllers := free[0], free[1]
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i, address))
	}
	file := func(node int) string { return filepath.Join(dir, fmt.Sprintf("%d.properties", node)) }
	for i := range nodes {
		config := fmt.Sprintf(`process.roles=broker,controller
node.id=%[1]d
listeners=PLAINTEXT://%[2]s,CONTROLLER://%[3]s
advertised.listeners=PLAINTEXT://%[2]s
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
controller.quorum.voters=%[4]s
min.insync.replicas=%[5]d
log.dirs=%[6]s
log.segment.delete.delay.ms=200
log.initial.task.delay.ms=200
`, i, brokers[i], controllers[i], strings.Join(voters, ","), nodes/2+1, filepath.Join(dir, strconv.Itoa(i)))
		if err := os.WriteFile(file(i), []byte(config), 0o600); err != nil {
			return nil, err
		}
		if out, err := k.java(ctx, "256m", "kafka.tools.StorageTool", "format", "-t", kafkaCluster, "-c", file(i)).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("format the data directory: %w\n%s", err, out)
		}
	}
	command := func(node int) *exec.Cmd { return k.java(ctx, "1g", "kafka.Kafka", file(node)) }
	return &cluster{name: "Kafka", dir: dir, addresses: brokers, command: command}, nil
}

func (c *cluster) logFile(node int) string { return filepath.Join(c.dir, fmt.Sprintf("%d.log", node)) }

// start launches the nodes that are down, and waits until each lists all of them.
func (c *cluster) start(ctx context.Context) (err error) {
	if c.admin == nil {
		if c.control, err = c.client(retryEvery(10 * time.Millisecond)...); err != nil {
			return err
		}
		c.admin, c.processes = kadm.NewClient(c.control), make([]*process, len(c.addresses))
	}
	for i, p := range c.processes {
		if p == nil {
			if c.processes[i], err = launch(c.command(i), c.logFile(i)); err != nil {
				return err
			}
		}
	}
	err = retry(ctx, func() error {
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
	if err != nil {
		log, _ := os.ReadFile(c.logFile(0)) // only for the message
		return fmt.Errorf("start: %w\n%s", err, log[max(0, len(log)-2000):])
	}
	return nil
}

// stop ends the nodes. A graceful shutdown takes longer, and is needed only for profiles.
func (c *cluster) stop(graceful bool) {
	if c.admin != nil {
		c.admin.Close()
	}
	for _, p := range c.processes {
		if p != nil && graceful {
			_ = p.stop() // the measurements are complete
		} else if p != nil {
			p.kill()
		}
	}
	c.admin, c.processes = nil, nil
}

func (c *cluster) client(options ...kgo.Opt) (*kgo.Client, error) {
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
func (c *cluster) createTopic(ctx context.Context, partitions int) (topic string, err error) {
	c.topics++
	topic = fmt.Sprintf("bench-%d", c.topics)
	err = retry(ctx, func() error {
		_, err := c.admin.CreateTopic(ctx, int32(partitions), int16(len(c.addresses)), nil, topic)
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

// withTopic runs a measurement on a new topic. Then it deletes the topic and waits until the disk space is free.
func (c *cluster) withTopic(ctx context.Context, partitions int, limit time.Duration, measure func(context.Context, string) error) error {
	const slack, maxLeftOver = 64 << 20, 1 << 30
	before := c.diskUse()
	if before > maxLeftOver {
		return fmt.Errorf("%d MB of deleted topics are still on disk", before/1e6)
	}
	measuring, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	topic, err := c.createTopic(measuring, partitions)
	if err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}
	err = measure(measuring, topic)
	deleting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_, deleteErr := c.admin.DeleteTopic(deleting, topic)
	if retry(deleting, func() error {
		if c.diskUse() > before+slack {
			return fs.ErrExist
		}
		return nil
	}) != nil {
		fmt.Fprintf(os.Stderr, "warning: %s has not removed the files of %s (error: %v)\n", c.name, topic, deleteErr)
	}
	return err
}

// diskUse adds up the sizes of the cluster's files.
func (c *cluster) diskUse() (size int64) {
	_ = filepath.Walk(c.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files vanish during the walk
			size += info.Size()
		}
		return nil
	})
	return size
}

// cpu returns the CPU time of the running nodes.
func (c *cluster) cpu() (total time.Duration) {
	for _, p := range c.processes {
		if p != nil {
			total += p.cpu()
		}
	}
	return total
}

// peakMemory adds up the peak resident set sizes of the nodes, all of which must be running.
func (c *cluster) peakMemory() (total int64, err error) {
	for _, p := range c.processes {
		size, err := p.peakMemory()
		if err != nil {
			return 0, err
		}
		total += size
	}
	return total, nil
}
