package simulation

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// quotaBurst is how much unused quota of bytes a client can save.
const quotaBurst = 2 * time.Second

// throttledUser is a user whose byte quotas keep changing, up to a limit.
type throttledUser struct {
	name    string
	limit   int          // bytes per second
	changes atomic.Int64 // that may have been applied
}

// newThrottledUser keeps the user and its quotas in place until the workload ends. Its limit is worth a number of the largest usual sends.
func (a *actor) newThrottledUser(name string, sends int) *throttledUser {
	u := &throttledUser{name: name, limit: sends * (wire.BatchHeaderSize + len(a.topic.payload(19)))}
	exists := make(chan struct{}, 1)
	a.fork("operator", func(a *actor) {
		c := a.connect()
		defer a.closeClient(c)
		for pause := 100 * time.Millisecond; a.pause(pause); pause = 6 * time.Second {
			if a.try("set quotas", func(ctx context.Context) error { return u.configure(ctx, c, u.limit/(1+a.rng.IntN(2))) }) == nil {
				select {
				case exists <- struct{}{}:
				default:
				}
			}
		}
	})
	select {
	case <-exists:
	case <-a.ctx.Done():
	}
	return u
}

// configure sets the quotas before it creates the user, so that a node that knows the user limits it.
func (u *throttledUser) configure(ctx context.Context, c *client.Client, rate int) error {
	var q wire.AlterQuotas
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate"} {
		q.Changes = append(q.Changes, wire.QuotaChange{
			Entity: wire.QuotaEntity{{Type: "user", Name: u.name}}, QuotaValue: wire.QuotaValue{Key: key, Value: float64(rate)},
		})
	}
	q.Changes = append(q.Changes, wire.QuotaChange{
		Entity: q.Changes[0].Entity, QuotaValue: wire.QuotaValue{Key: "controller_mutation_rate", Value: mutationRate},
	})
	u.changes.Add(1)
	if err := c.AlterQuotas(ctx, q); err != nil {
		return err
	}
	if _, err := c.User(ctx, u.name); !errors.Is(err, client.ErrNotFound) {
		return err
	}
	_, err := c.CreateUser(ctx, wire.CreateUser{
		Username: u.name, Password: u.name, Status: wire.UserActive,
		Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ManageStreams: true, PollMessages: true, SendMessages: true}},
	})
	return err
}

// runThrottledClients has producers and consumers of both protocols share quotas that they exceed. The history shows whether throttling
// loses, duplicates or reorders anything.
func runThrottledClients(a *actor) {
	defer a.helpers.Wait()
	u := a.newThrottledUser("throttled", 4)
	login, sasl := client.WithCredentials(u.name, u.name), kgo.SASL(plain.Auth{User: u.name, Pass: u.name}.AsMechanism())
	a.fork("Go producer", func(a *actor) { a.produceWith(login) })
	a.fork("Kafka producer", func(a *actor) { a.produceWithKafkaAs(sasl) })
	a.fork("Go consumer", func(a *actor) {
		c := a.connect(login)
		defer a.closeClient(c)
		committed := *a.row
		committed.uncommitted = false
		a.row, a.received = &committed, new(deliveries)
		for consumer := c.Consumer(stream, a.topic.name, u.name, client.CommitManually()); a.ctx.Err() == nil; a.pause(time.Second) {
			a.consume(a.ctx, consumer)
		}
	})
	c := a.newKafkaClient(sasl, kgo.ConsumerGroup(u.name), kgo.ConsumeTopics(a.topic.kafkaName()), kgo.WithContext(a.ctx))
	defer c.Close()
	for a.ctx.Err() == nil {
		a.fetchWithKafka(a.ctx, c)
	}
}

// exceedQuota sends as fast as it can through one node at a time, and checks that the node passes no more than the quota.
func exceedQuota(a *actor) {
	defer a.helpers.Wait()
	u := a.newThrottledUser("greedy", 2)
	a.fork("Kafka admin", func(a *actor) { a.exceedMutationQuota(u) })
	for a.pause(time.Second) {
		if nodes := a.reachable(); len(nodes) > 0 {
			a.exceedQuotaAt(pick(a.rng, nodes...), u)
		}
	}
}

func (a *actor) exceedQuotaAt(n *node, u *throttledUser) {
	var connections atomic.Int64
	c := a.newClientWith([]*node{n}, client.WithCredentials(u.name, u.name), client.WithRouting(false),
		client.WithDialer(simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
			if to != address(n.host, clientPort) {
				return nil, syscall.ECONNREFUSED
			}
			connections.Add(1)
			return a.dial(ctx, to)
		})))
	defer a.closeClient(c)
	began, changes, passed, largest := a.now(), u.changes.Load(), 0, 0
	for err := a.try("connect", c.Connect); err == nil && a.now()-began < 20*time.Second && a.pause(50*time.Millisecond); {
		s := a.newSend(a.topic.partition(a.topic.anyPartition(a.rng)), false)
		m, sent := a.message(s), a.now()
		err = a.try("send", func(ctx context.Context) error {
			conf, err := c.Send(ctx, stream, a.topic.name, wire.PartitionID(s.Partition.ID), m)
			a.finish(s, conf, err)
			return err
		})
		if size := wire.BatchHeaderSize + len(m.Payload); err == nil {
			passed, largest = passed+size, max(largest, 2*size)
			if a.now()-sent > 100*time.Millisecond {
				a.saw("delayed")
			}
		}
		// A new connection may be to a restarted node, and a changed quota may refill the bucket. One change may have been in flight.
		refills := int(connections.Load() + u.changes.Load() - changes + 1)
		if allowed := int(float64(u.limit)*(a.now()-began+time.Duration(refills)*quotaBurst).Seconds()) + refills*largest; passed > allowed {
			a.fail(model.Quotas, "%s has passed %d bytes in %v with a quota of %d per second", n.name, passed, a.now()-began, u.limit)
			return
		}
	}
}
