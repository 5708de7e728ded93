// Package tenancy measures what ACLs, quotas and the audit log cost, and how well quotas isolate tenants (make bench-tenancy).
package tenancy

import (
	"context"
	"flag"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/cluster/harness"
	"github.com/whippetmq/whippet/test/speed"
	"github.com/whippetmq/whippet/wire"
)

var window = flag.Duration("window", time.Minute, "how long a tenant is throttled; all other times follow it")

const (
	stream = "bench"
	// quota is the byte rate of each throttled client, and largeMessage its payload.
	quota        = 1 << 20
	largeMessage = 16 << 10
	smallMessage = 100
	aclCount     = 100_000
	rounds       = 15
)

func TestMain(m *testing.M) { harness.Main(m) }

// node is a standalone node in a process of its own.
type node struct {
	*harness.Cluster

	b    *testing.B
	root *client.Client
}

func start(b *testing.B, settings map[string]string) *node {
	settings["logging.level"] = `"info"`
	n := &node{Cluster: harness.New(b, harness.Options{Kafka: true, Set: settings}), b: b}
	n.root, _ = n.Client(b, 0)
	return n
}

func (n *node) must(err error) {
	n.b.Helper()
	if err != nil {
		n.b.Fatal(err)
	}
}

// addUser creates a user, and a topic of the same name.
func (n *node) addUser(name string, permissions wire.GlobalPermissions) {
	_, err := n.root.CreateUser(n.b.Context(), wire.CreateUser{
		Username: name, Password: name, Status: wire.UserActive, Permissions: &wire.Permissions{Global: permissions},
	})
	n.must(err)
	_, err = n.root.EnsureTopic(n.b.Context(), stream, name, client.TopicConfig{Partitions: 1})
	n.must(err)
}

var sendAndPoll = wire.GlobalPermissions{ReadStreams: true, SendMessages: true, PollMessages: true}

func (n *node) limit(user string, value float64, keys ...string) {
	var q wire.AlterQuotas
	for _, key := range keys {
		q.Changes = append(q.Changes, wire.QuotaChange{
			Entity: wire.QuotaEntity{{Type: "user", Name: user}}, QuotaValue: wire.QuotaValue{Key: key, Value: value},
		})
	}
	n.must(n.root.AlterQuotas(n.b.Context(), q))
}

func (n *node) iggy(user string) *client.Client {
	c, _ := n.Client(n.b, 0, client.WithCredentials(user, user))
	return c
}

func (n *node) kafka(user string, opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(n.Node(0).KafkaAddr()), kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()),
		kgo.DefaultProduceTopic(stream+"."+user), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
	n.must(err)
	n.b.Cleanup(c.Close)
	return c
}

var protocols = [2]string{"Iggy", "Kafka"}

// senders returns for each protocol a function that sends one small message and waits for its acknowledgement.
func (n *node) senders(user string) [2]func() {
	iggy, kafka, payload := n.iggy(user), n.kafka(user), make([]byte, smallMessage)
	senders := [2]func(){
		func() {
			_, err := iggy.Send(n.b.Context(), stream, user, wire.PartitionID(0), client.Message{Payload: payload})
			n.must(err)
		},
		func() { n.must(kafka.ProduceSync(n.b.Context(), &kgo.Record{Value: payload}).FirstErr()) },
	}
	for _, send := range senders {
		send()
	}
	return senders
}

// BenchmarkOverhead compares the throughput of single messages on a node with ACLs, quotas and the audit log with that on a node without
// them, in turns. On the first, only an ACL allows the sends, and each is charged to two quotas that it does not reach.
func BenchmarkOverhead(b *testing.B) {
	off := start(b, map[string]string{})
	off.addUser("app", sendAndPoll)
	on := start(b, map[string]string{
		"audit.file": strconv.Quote(filepath.Join(b.TempDir(), "audit.log")), "audit.events": `["login", "denied", "admin", "access"]`,
	})
	on.addUser("app", wire.GlobalPermissions{})
	on.limit("app", 1e12, "producer_byte_rate", "consumer_byte_rate", "request_percentage")
	acls := make([]wire.ACL, aclCount)
	for i := range acls {
		acls[i] = wire.ACL{
			ResourceType: "TOPIC", PatternType: [...]string{"LITERAL", "PREFIXED"}[i%2], Name: fmt.Sprint(stream, ".team", i),
			Principal: fmt.Sprint("User:team", i%1000), Host: "*", Operation: "WRITE", Permission: "ALLOW",
		}
	}
	acls[0].Name, acls[0].Principal = stream+".app", "User:app"
	_, err := on.root.CreateACLs(b.Context(), wire.CreateACLs{ACLs: acls})
	on.must(err)

	sides := [2][2]func(){off.senders("app"), on.senders("app")}
	for p, protocol := range protocols {
		var rates [2][]float64
		for round := range rounds {
			for _, side := range [2]int{round % 2, 1 - round%2} {
				sent, began := 0, time.Now()
				for ; time.Since(began) < *window/90; sent++ {
					sides[side][p]()
				}
				rates[side] = append(rates[side], float64(sent)/time.Since(began).Seconds())
			}
		}
		slices.Sort(rates[0])
		slices.Sort(rates[1])
		without, with := rates[0][rounds/2], rates[1][rounds/2]
		noise := (rates[0][rounds*3/4] - rates[0][rounds/4]) / without
		fmt.Printf("%-5s single messages: %6.0f/s with everything off, %6.0f/s on: %.3f × (interquartile range when off: %.1f %%)\n",
			protocol, without, with, with/without, 100*noise)
		if with/without < 1-max(noise, 0.02) {
			speed.Missed(b, "%s: ACLs, quotas and the audit log cost more than the noise", protocol)
		}
	}
	b.ReportMetric(0, "ns/op")
}

// tenant is a client that works as fast as its quota lets it.
type tenant struct {
	user, key string
	// run connects, and returns the work, which ends with ctx and calls moved for each message.
	run func(n *node, user string) func(ctx context.Context, moved func())
}

var tenants = []tenant{
	{"iggy-producer", "producer_byte_rate", func(n *node, user string) func(context.Context, func()) {
		p := n.iggy(user).Producer(stream, user, client.WithBatchBytes(256<<10), client.WithMaxBufferedBytes(4*quota))
		return func(ctx context.Context, moved func()) {
			for m := (client.Message{Payload: make([]byte, largeMessage)}); ctx.Err() == nil; {
				_ = p.Enqueue(ctx, m, func(_ client.Confirmation, err error) { // it fails only when ctx ends
					if err == nil {
						moved()
					}
				})
			}
		}
	}},
	{"kafka-producer", "producer_byte_rate", func(n *node, user string) func(context.Context, func()) {
		c := n.kafka(user, kgo.MaxBufferedRecords(256), kgo.ProducerBatchMaxBytes(256<<10))
		return func(ctx context.Context, moved func()) {
			for payload := make([]byte, largeMessage); ctx.Err() == nil; {
				c.Produce(ctx, &kgo.Record{Value: payload}, func(_ *kgo.Record, err error) {
					if err == nil {
						moved()
					}
				})
			}
		}
	}},
	{"iggy-consumer", "consumer_byte_rate", func(n *node, user string) func(context.Context, func()) {
		consumer := n.iggy(user).Consumer(stream, user, user)
		return func(ctx context.Context, moved func()) {
			for _, err := range consumer.Messages(ctx) {
				if err == nil {
					moved()
				}
			}
		}
	}},
	{"kafka-consumer", "consumer_byte_rate", func(n *node, user string) func(context.Context, func()) {
		c := n.kafka(user, kgo.ConsumeTopics(stream+"."+user))
		return func(ctx context.Context, moved func()) {
			for ctx.Err() == nil {
				c.PollFetches(ctx).EachRecord(func(*kgo.Record) { moved() })
			}
		}
	}},
}

// BenchmarkIsolation runs four throttled tenants from their first byte on, burst included. A neighbour without quotas measures the latency
// of single messages before, during and after that.
func BenchmarkIsolation(b *testing.B) {
	n := start(b, map[string]string{})
	n.addUser("neighbour", sendAndPoll)
	var work []func(context.Context, func())
	for _, t := range tenants {
		n.addUser(t.user, sendAndPoll)
		n.limit(t.user, quota, t.key)
		if t.key == "consumer_byte_rate" {
			n.fill(t.user, int(quota*(window.Seconds()*1.2+5)))
		}
		work = append(work, t.run(n, t.user))
	}
	var alone, beside [2][]time.Duration
	neighbour := n.senders("neighbour")
	sample := func(into *[2][]time.Duration, d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); {
			for p, send := range neighbour {
				time.Sleep(time.Millisecond)
				began := time.Now()
				send()
				into[p] = append(into[p], time.Since(began))
			}
		}
	}
	sample(&alone, *window/4)
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	moved, began := make([]atomic.Int64, len(tenants)), time.Now()
	for i := range work {
		running.Go(func() { work[i](ctx, func() { moved[i].Add(largeMessage) }) })
	}
	sample(&beside, *window)
	for i, t := range tenants {
		share := float64(moved[i].Load()) / time.Since(began).Seconds() / quota
		fmt.Printf("%-14s %.3f × its quota of 1 MiB/s over %v\n", t.user, share, *window)
		if math.Abs(share-1) > 0.05 {
			speed.Missed(b, "%s is not within 5 %% of its quota", t.user)
		}
	}
	cancel()
	running.Wait()
	n.drain()
	sample(&alone, *window/4)
	for p, protocol := range protocols {
		slices.Sort(alone[p])
		slices.Sort(beside[p])
		without, with := alone[p][len(alone[p])*99/100], beside[p][len(beside[p])*99/100]
		fmt.Printf("%-5s neighbour's p99: %v alone, %v beside the tenants: %.2f ×\n",
			protocol, without.Round(time.Microsecond), with.Round(time.Microsecond), float64(with)/float64(without))
		if with > without*6/5 {
			speed.Missed(b, "%s: the neighbour's p99 has risen by more than 20 %%", protocol)
		}
	}
	b.ReportMetric(0, "ns/op")
}

// fill gives a consumer its backlog, and has it written to the disk.
func (n *node) fill(topic string, bytes int) {
	batch := slices.Repeat([]client.Message{{Payload: make([]byte, largeMessage)}}, 4)
	for ; bytes > 0; bytes -= len(batch) * largeMessage {
		_, err := n.root.Send(n.b.Context(), stream, topic, wire.PartitionID(0), batch...)
		n.must(err)
	}
	n.must(n.root.FlushUnsavedBuffer(n.b.Context(), stream, topic, 0, true))
}

// drain lifts the quotas, so that what the producers have buffered does not disturb the next measurement.
func (n *node) drain() {
	for _, t := range tenants {
		n.limit(t.user, 1e12, t.key)
	}
	time.Sleep(*window / 20)
}
