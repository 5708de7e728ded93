package server

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/storage/record"
)

func standalone(*Config) {}

func first(c *Config) { c.Cluster.Enabled = true }

// joining names the seeds by the address that their clients use.
func joining(seeds ...int) func(*Config) {
	return func(c *Config) {
		c.Cluster.Enabled = true
		for _, i := range seeds {
			c.Cluster.Join = append(c.Cluster.Join, hostOf(i))
		}
	}
}

// founder is node i of the founders 1 to count.
func founder(i, count int) func(*Config) {
	return func(c *Config) {
		c.Cluster.Enabled, c.ReplicaID = true, i-1
		for id := range count {
			c.Cluster.Nodes = append(c.Cluster.Nodes, config.Node{
				Name: fmt.Sprint("n", id+1), Host: hostOf(id + 1), ReplicaID: uint8(id), Ports: config.Ports{TCP: 8090, Replica: 18090},
			})
		}
	}
}

// withKafka enables the Kafka listener. It must follow founder, whose roster it completes.
func withKafka(c *Config) {
	c.Kafka.Enabled, c.Kafka.AnonymousUser, c.Kafka.DefaultPartitions = true, "iggy", 3
	for i := range c.Cluster.Nodes {
		c.Cluster.Nodes[i].Ports.Kafka = 9092
	}
}

// clusterOf makes a cluster of one node of a configuration.
func clusterOf(c *Config, ip string) {
	c.Cluster.Enabled, c.Cluster.Name, c.ReplicaID = true, "test", 0
	c.Cluster.Nodes = []config.Node{{Name: "n0", Host: ip, Ports: config.Ports{TCP: 1, Replica: 2}}}
}

// testKey is a key as the configuration takes it, and its id.
func testKey(fill byte) (text, id string) {
	key := bytes.Repeat([]byte{fill}, 32)
	return base64.StdEncoding.EncodeToString(key), record.IDOfKey(key).String()
}

// allTransports has a node listen for every transport.
func allTransports(c *Config) {
	c.QUIC.Enabled, c.WebSocket.Enabled = true, true
	c.QUIC.Address, c.WebSocket.Address = "127.0.0.1:0", "127.0.0.1:0"
}

func defaultFactor(factor string) func(*Config) {
	return func(c *Config) { c.Cluster.ReplicationFactor = factor }
}

func withAllProtocols(c *Config) {
	withKafka(c)
	c.Kafka.AnonymousUser, c.HTTP.Enabled = "", true
}

func checkingRetentionOften(c *Config) { c.Cleaner.Interval = time.Second }

func withoutBalancing(c *Config) { c.Cluster.AutoBalance = false }
