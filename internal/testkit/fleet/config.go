package fleet

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/server"
)

// Standalone leaves a node outside any cluster.
func Standalone(*server.Config) {}

// First makes a node a cluster of one, which others can join.
func First(c *server.Config) { c.Cluster.Enabled = true }

// Joining names the seeds by the address that their clients use.
func Joining(seeds ...int) func(*server.Config) {
	return func(c *server.Config) {
		c.Cluster.Enabled = true
		for _, i := range seeds {
			c.Cluster.Join = append(c.Cluster.Join, HostOf(i))
		}
	}
}

// Founder is node i of the founders 1 to count.
func Founder(i, count int) func(*server.Config) {
	return func(c *server.Config) {
		c.Cluster.Enabled, c.ReplicaID = true, i-1
		for id := range count {
			c.Cluster.Nodes = append(c.Cluster.Nodes, config.Node{
				Name: fmt.Sprint("n", id+1), Host: HostOf(id + 1), ReplicaID: uint8(id), Ports: config.Ports{TCP: 8090, Replica: 18090},
			})
		}
	}
}

// WithKafka enables the Kafka listener. It must follow Founder, whose roster it completes.
func WithKafka(c *server.Config) {
	c.Kafka.Enabled, c.Kafka.AnonymousUser, c.Kafka.DefaultPartitions = true, "iggy", 3
	for i := range c.Cluster.Nodes {
		c.Cluster.Nodes[i].Ports.Kafka = 9092
	}
}

// ClusterOf makes a cluster of one node of a configuration.
func ClusterOf(c *server.Config, ip string) {
	c.Cluster.Enabled, c.Cluster.Name, c.ReplicaID = true, "test", 0
	c.Cluster.Nodes = []config.Node{{Name: "n0", Host: ip, Ports: config.Ports{TCP: 1, Replica: 2}}}
}

// EncryptionKey is a key as the configuration takes it, and its id.
func EncryptionKey(fill byte) (text, id string) {
	key := bytes.Repeat([]byte{fill}, 32)
	return base64.StdEncoding.EncodeToString(key), record.IDOfKey(key).String()
}

// AllTransports has a node listen for every transport.
func AllTransports(c *server.Config) {
	c.QUIC.Enabled, c.WebSocket.Enabled = true, true
	c.QUIC.Address, c.WebSocket.Address = "127.0.0.1:0", "127.0.0.1:0"
}

func DefaultFactor(factor string) func(*server.Config) {
	return func(c *server.Config) { c.Cluster.ReplicationFactor = factor }
}

func WithAllProtocols(c *server.Config) {
	WithKafka(c)
	c.Kafka.AnonymousUser, c.HTTP.Enabled = "", true
}

func CheckingRetentionOften(c *server.Config) { c.Cleaner.Interval = time.Second }

func WithoutBalancing(c *server.Config) { c.Cluster.AutoBalance = false }
