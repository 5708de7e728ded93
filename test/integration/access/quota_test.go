package access

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

const (
	// tenantRate is the byte quota of most tests, and tenantMessage their payload: 4 messages a second.
	tenantRate    = 4 * tenantMessage
	tenantMessage = 32 << 10
)

func kafkaAs(n *fleet.Tenants, user string, opts ...kgo.Opt) *kgo.Client {
	c := n.KafkaClient(1, append(opts, kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	n.T.Cleanup(c.Close)
	return c
}

func tryFrames(n *fleet.Tenants, user string) (*fleet.FrameClient, fleet.FrameReply) {
	c, login := n.DialFrames(1), fleet.RootLogin011()
	login.Username, login.Password = user, user
	c.Write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.ID}, login))
	reply := c.Read()
	var session wire.LoginReply
	if payload, err := wire.SplitResult(reply.Body); err == nil && session.Decode(payload) == nil {
		c.Session = session.Session
	}
	return c, reply
}

func frames(n *fleet.Tenants, user string) *fleet.FrameClient {
	n.T.Helper()
	c, reply := tryFrames(n, user)
	if c.Session == 0 {
		n.T.Fatalf("login: %v", reply)
	}
	return c
}

func numbered(i int) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, tenantMessage), uint64(i))[:tenantMessage]
}

func numberOf(payload []byte) int { return int(binary.BigEndian.Uint64(payload)) }

// fill sends numbered messages as root, to the partitions in turn.
func fill(n *fleet.Tenants, count int) {
	for i := range count {
		_, err := n.Root.Send(n.T.Context(), "s", "t", wire.PartitionID(uint32(i%3)), client.Message{Payload: numbered(i)})
		n.Check(err)
	}
}

func httpMessage(size int) string {
	return `{"partitioning":{"kind":"partition_id","value":"AAAAAA=="},"messages":[{"payload":"` + strings.Repeat("AAAA", size/4) + `"}]}`
}

// A tenantLoad works as fast as it can until ctx ends, and adds the bytes that it has moved.
type tenantLoad func(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64)

func produceWithGo(opts ...client.Option) tenantLoad {
	return func(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
		// The buffer takes 10 s of the quota, so sends are refused and repeated.
		p := n.Iggy("tenant", opts...).Producer("s", "t", client.WithBatchMessages(1), client.WithMaxBufferedBytes(10*tenantRate),
			client.WithDeliveryTimeout(2*time.Minute))
		for i := 0; ctx.Err() == nil; i++ {
			_ = p.Enqueue(ctx, client.Message{Key: []byte{byte(i % 3)}, Payload: numbered(i)}, func(_ client.Confirmation, err error) {
				if moved.Add(tenantMessage); err != nil {
					n.T.Errorf("message %d: %v", i, err)
				}
			})
		}
		if err := p.Close(n.T.Context()); err != nil {
			n.T.Error(err)
		}
	}
}

func produceWithFranz(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
	c := kafkaAs(n, "tenant", kgo.MaxBufferedRecords(6), kgo.ProducerBatchMaxBytes(tenantMessage+1000))
	for i := 0; ctx.Err() == nil; i++ {
		c.Produce(n.T.Context(), &kgo.Record{Topic: "s.t", Value: numbered(i)}, func(_ *kgo.Record, err error) {
			if moved.Add(tenantMessage); err != nil {
				n.T.Errorf("record %d: %v", i, err)
			}
		})
	}
	if err := c.Flush(n.T.Context()); err != nil {
		n.T.Error(err)
	}
}

func transactWithGo(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
	c := frames(n, "tenant")
	var reply wire.TransactorReply
	err := reply.Decode(c.Do(&wire.InitTransactor{ID: "id"}).Body)
	for i, producer := 0, reply.Producer; ctx.Err() == nil && err == nil; i++ {
		send := c.SendRequest(0)
		send.Batch, _ = wire.BuildBatch(nil, []wire.Message{{Payload: numbered(i)}})
		var result wire.TransactionResult
		q := &wire.CommitTransaction{ID: "id", Producer: producer, Sends: []wire.TransactionSend{wire.TransactionSend(*send)}}
		if err = result.Decode(c.Do(q).Body); result.Outcome == wire.OutcomeCommitted {
			moved.Add(tenantMessage)
		}
		producer = result.Next
	}
	if err != nil {
		n.T.Error(err)
	}
}

// inOrder returns a check that each partition of fill is delivered without gaps and repeats.
func inOrder(t *testing.T, moved *atomic.Int64) func(payload []byte) {
	next := [3]int{0, 1, 2}
	return func(payload []byte) {
		i := numberOf(payload)
		if moved.Add(tenantMessage); i != next[i%3] {
			t.Errorf("got message %d, want %d", i, next[i%3])
		}
		next[i%3] = i + 3
	}
}

func consumeWithGo(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
	received := inOrder(n.T, moved)
	for m, err := range n.Iggy("tenant").Consumer("s", "t", "g", client.InGroup()).Messages(ctx) {
		if err != nil {
			n.T.Error(err)
			return
		}
		received(m.Payload)
	}
}

func consumeWithFranz(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
	var assignments atomic.Int32
	c := kafkaAs(n, "tenant", kgo.ConsumerGroup("g"), kgo.ConsumeTopics("s.t"), kgo.SessionTimeout(6*time.Second),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { assignments.Add(1) }))
	for received := inOrder(n.T, moved); ctx.Err() == nil; {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { received(r.Value) })
	}
	if assignments.Load() != 1 {
		n.T.Errorf("%d assignments, want 1", assignments.Load())
	}
}

// fetchWith012 repeats a deferred poll of partition 0.
func fetchWith012(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
	c := n.DialFrames(1)
	c.WriteBody(wire.OpRegister, 0, []byte("\x02\x30\x00\x00\x03raw\x011"+strings.Repeat("7", 32)+"\x06tenant\x06tenant\x00\x00\x00\x00"))
	c.ReadLogin()
	c.Incarnation = n.Running[1].Catalog().KafkaTopic("s.t").Partitions[0].Created
	for ctx.Err() == nil {
		c.WriteBody(wire.OpNonReplicated, 106, fleet.PackFields(fleet.FetchAddress, true, uint32(0), "\x01", uint64(0), uint32(100), false,
			uint64(1e6), uint32(1), uint32(16<<20), uint64(10e6)))
		reply := c.Await()
		if moved.Add(int64(len(reply.Body))); len(reply.Body) < tenantMessage {
			n.T.Errorf("%v with %d bytes", reply, len(reply.Body))
			return
		}
	}
}

func overHTTP(method, query, body string) tenantLoad {
	return func(ctx context.Context, n *fleet.Tenants, moved *atomic.Int64) {
		for do := n.HTTP("tenant"); ctx.Err() == nil; {
			resp, text := do(method, "/streams/s/topics/t/messages"+query, body)
			if moved.Add(int64(max(len(body), len(text)))); resp.StatusCode/100 != 2 {
				n.T.Errorf("status %d: %s", resp.StatusCode, text)
				return
			}
		}
	}
}

// measure runs loads together for a minute, and returns the rate of each relative to tenantRate.
func measure(n *fleet.Tenants, loads ...tenantLoad) (shares []float64, sum float64) {
	ctx, cancel := context.WithCancel(n.T.Context())
	var running sync.WaitGroup
	moved := make([]atomic.Int64, len(loads))
	for i, load := range loads {
		running.Go(func() { load(ctx, n, &moved[i]) })
	}
	time.Sleep(time.Minute)
	for i := range moved {
		shares = append(shares, float64(moved[i].Load())/60/tenantRate)
		sum += shares[i]
	}
	cancel()
	running.Wait()
	return shares, sum
}

// wantAscending checks that the numbers of the messages in each partition rise, and that together they have no gap.
func wantAscending(n *fleet.Tenants) {
	seen, highest := 0, -1
	for partition := range uint32(3) {
		polled, err := n.Root.Poll(n.T.Context(), client.PollRequest{
			Stream: "s", Topic: "t", Partition: partition, Strategy: wire.FromOffset(0), Count: 1000,
		})
		n.Check(err)
		last := -1
		for m := range polled.Messages() {
			if numberOf(m.Payload) <= last {
				n.T.Errorf("partition %d: message %d follows %d", partition, numberOf(m.Payload), last)
			}
			last, seen = numberOf(m.Payload), seen+1
		}
		polled.Release()
		highest = max(highest, last)
	}
	if seen == 0 || seen != highest+1 {
		n.T.Errorf("%d messages up to number %d", seen, highest)
	}
}

func TestQuotaHoldsEachProtocolToItsRate(t *testing.T) {
	for name, test := range map[string]struct {
		key      quota.Key
		load     tenantLoad
		numbered bool
	}{
		"Go producer":    {quota.ProducerByteRate, produceWithGo(), true},
		"Kafka producer": {quota.ProducerByteRate, produceWithFranz, true},
		"transactions":   {quota.ProducerByteRate, transactWithGo, true},
		"HTTP producer":  {quota.ProducerByteRate, overHTTP("POST", "", httpMessage(tenantMessage)), false},
		"Go consumer":    {quota.ConsumerByteRate, consumeWithGo, false},
		"Kafka consumer": {quota.ConsumerByteRate, consumeWithFranz, false},
		"deferred polls": {quota.ConsumerByteRate, fetchWith012, false},
		"HTTP consumer":  {quota.ConsumerByteRate, overHTTP("GET", "?count=100", ""), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n := fleet.StartTenants(f)
				if test.key == quota.ConsumerByteRate {
					fill(n, 300)
				}
				n.Limit(fleet.OfTenant, test.key, tenantRate)
				if _, rate := measure(n, test.load); math.Abs(rate-1) > 0.05 {
					t.Errorf("%.3f of the quota", rate)
				}
				if got := n.Running[1].Broker.Throttled(test.key); got < 45*time.Second {
					t.Errorf("the metric has %v of throttling", got)
				}
				if test.numbered {
					wantAscending(n)
				}
			})
		})
	}
}

func TestQuotaIsSharedByAllProtocolsAndSparesOthers(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		n.Limit(quota.Entity{User: quota.Part{Kind: quota.Default}}, quota.ProducerByteRate, tenantRate)
		sendQuickly := func(c *client.Client, size int) tenantLoad {
			return func(ctx context.Context, _ *fleet.Tenants, _ *atomic.Int64) {
				for ; ctx.Err() == nil; time.Sleep(5 * time.Second) {
					began := time.Now()
					_, err := c.Send(t.Context(), "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, size)})
					if took := time.Since(began); err != nil || took > 50*time.Millisecond {
						t.Errorf("another user's send took %v: %v", took, err)
					}
				}
			}
		}
		shares, sum := measure(n, produceWithGo(), produceWithFranz, overHTTP("POST", "", httpMessage(tenantMessage)),
			sendQuickly(n.Iggy("neighbour"), tenantMessage), sendQuickly(n.Root, 8*tenantRate))
		if math.Abs(sum-1) > 0.05 || min(shares[0], shares[1], shares[2]) < 0.1 {
			t.Errorf("Iggy, Kafka and HTTP got %.3f of the quota", shares[:3])
		}
	})
}

func TestQuotaChargesAForwardedSendOnce(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		n := fleet.AddTenants(f)
		n.Limit(fleet.OfTenant, quota.ProducerByteRate, tenantRate)
		if _, rate := measure(n, produceWithGo(client.WithRouting(false))); math.Abs(rate-1) > 0.05 {
			t.Errorf("%.3f of the quota", rate)
		}
		wantAscending(n)
		throttling := 0
		for _, s := range n.Running {
			if s.Broker.Throttled(quota.ProducerByteRate) > 0 {
				throttling++
			}
		}
		if throttling != 1 {
			t.Errorf("%d nodes have throttled, want only that of the session", throttling)
		}
	})
}

func TestQuotaInDebtRefusesAfterFiveSeconds(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		fill(n, 3)
		c, do := frames(n, "tenant"), n.HTTP("tenant")
		for _, key := range []quota.Key{quota.ProducerByteRate, quota.ConsumerByteRate} {
			n.Limit(fleet.OfTenant, key, 1)
		}
		for what, q := range map[string]wire.Request{"send": c.SendRequest(0), "poll": fleet.FramePoll(1, false)} {
			if reply := c.Do(q); !reply.Ok() {
				t.Fatalf("the first %s: %v", what, reply)
			}
			began := time.Now()
			c.Start(q)
			c.Do(&wire.Ping{})
			fleet.WantTook(t, "a ping behind a "+what, began, 0)
			if reply := c.Read(); reply.Status != wire.ErrTransientNotAccepted || time.Since(began) < 4*time.Second {
				t.Errorf("a %s in debt: %v after %v", what, reply, time.Since(began))
			}
		}
		for method, body := range map[string]string{"POST": httpMessage(1 << 20), "GET": ""} {
			began := time.Now()
			resp, text := do(method, "/streams/s/topics/t/messages", body)
			if resp.StatusCode != http.StatusTooManyRequests || len(resp.Header.Get("Retry-After")) < 3 || !strings.Contains(text, "_byte_rate") {
				t.Errorf("%s: status %d, retry after %q: %s", method, resp.StatusCode, resp.Header.Get("Retry-After"), text)
			}
			fleet.WantTook(t, method, began, 5*time.Second)
		}
		if _, text := n.HTTP("iggy")("GET", "/metrics", ""); !strings.Contains(text, `throttled_seconds_total{quota="producer_byte_rate"} 1`) {
			t.Errorf("the metrics lack 10 s of throttling:\n%s", text)
		}
		for key, q := range map[quota.Key]wire.Request{quota.ProducerByteRate: c.SendRequest(0),
			quota.ConsumerByteRate: fleet.FramePoll(1, false)} {
			c.Start(q)
			time.Sleep(time.Second)
			began := time.Now()
			if n.Limit(fleet.OfTenant, key, 1e9); !c.Await().Ok() {
				t.Errorf("a higher %v has not released the request", key)
			}
			fleet.WantTook(t, "the release", began, 0)
		}
	})
}

func TestQuotaLeavesRequestMemoryToOthers(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		account := &n.Running[1].Memory[memory.Requests]
		account.Size = 4 << 20
		n.Limit(fleet.OfTenant, quota.ProducerByteRate, 1)
		for range 8 {
			c := frames(n, "tenant")
			send := c.SendRequest(0)
			send.Batch, _ = wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, 200<<10)}})
			c.Start(send)
			c.Start(send)
			time.Sleep(50 * time.Millisecond)
		}
		if used := account.Used(); used == 0 || used > account.Size/8+10<<10 {
			t.Errorf("throttled sends hold %d of %d bytes", used, account.Size)
		}
		if time.Sleep(6 * time.Second); account.Used() != 0 {
			t.Errorf("%d bytes are still held", account.Used())
		}
	})
}

func TestQuotaOnRequestsAndPartitions(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		c, do, kafka := frames(n, "tenant"), n.HTTP("tenant"), n.RawKafka("tenant")
		n.Limit(fleet.OfTenant, quota.RequestPercentage, 0.05) // 5 requests a second, and a burst of 10
		for range 11 {
			c.Do(&wire.GetMe{})
		}
		for what, request := range map[string]func(){
			"read": func() { c.Do(&wire.GetMe{}) }, "send": func() { c.Do(c.SendRequest(0)) }, "poll": func() { c.Do(fleet.FramePoll(0, false)) },
			"HTTP": func() { do("GET", "/streams", "") }, "Kafka": func() { kafka.Metadata("s.t") },
		} {
			began := time.Now()
			for range 10 {
				request()
				c.Do(&wire.Ping{})
				do("GET", "/healthz", "")
			}
			fleet.WantTook(t, "10 requests: "+what, began, 2*time.Second)
		}
		n.Limit(fleet.OfTenant, quota.RequestPercentage, 0)

		n.Limit(fleet.OfTenant, quota.ControllerMutationRate, 1) // a burst of 10
		iggy := n.Iggy("tenant")
		_, err := iggy.CreateTopic(t.Context(), "s", "large", client.TopicConfig{Partitions: 12})
		n.Check(err)
		const backoff = 180 * time.Millisecond // the Go client is refused, and by then pauses for up to twice this between attempts
		began := time.Now()
		for _, step := range []struct {
			what string
			end  time.Duration // when the partitions of the earlier steps are paid for
			run  func()
		}{
			{"an unrelated change", 0, func() { _, err = iggy.CreateStream(t.Context(), "other") }},
			{"Iggy", 2*time.Second + backoff, func() { err = iggy.CreatePartitions(t.Context(), "s", "large", 1) }},
			{"Kafka", 3 * time.Second, func() {
				refused := kafka.At(kafka.Seed).Call(fleet.TopicCreation(7, 3, "k")).(*kmsg.CreateTopicsResponse)
				time.Sleep(time.Duration(refused.ThrottleMillis+1) * time.Millisecond)
				kafka.CreateTopic("k")
			}},
			{"HTTP", 6 * time.Second, func() {
				if resp, text := do("DELETE", "/streams/s/topics/large", ""); resp.StatusCode != http.StatusNoContent {
					err = fmt.Errorf("status %d: %s", resp.StatusCode, text)
				}
			}},
		} {
			step.run()
			n.Check(err)
			fleet.WantTook(t, step.what, began, step.end)
		}
		if resp, text := do("POST", "/kafka/topics", `{"name":"more"}`); resp.StatusCode != http.StatusTooManyRequests {
			t.Errorf("after 13 deleted partitions: status %d: %s", resp.StatusCode, text)
		}
	})
}

// addressedListener gives the connections of the simulated network IP addresses.
type addressedListener struct{ net.Listener }

type addressedConn struct{ net.Conn }

func (l addressedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return addressedConn{nc}, err
}

func (c addressedConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.Conn.RemoteAddr().String()))
}

func TestQuotaOnConnections(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Option = func(int) fleet.Option {
			return func(o *fleet.Setup) { o.Clients, o.Kafka = addressedListener{o.Clients}, addressedListener{o.Kafka} }
		}
		n := fleet.StartTenants(f)
		do, first := n.HTTP("tenant"), frames(n, "tenant")
		time.Sleep(time.Second) // the connections that created the token have closed
		n.Limit(quota.Entity{User: quota.Part{Kind: quota.Default}}, quota.ConnectionsMax, 1)
		if c, _ := tryFrames(n, "tenant"); c.Session != 0 || !c.Read().Closed {
			t.Error("a second Iggy connection was not closed")
		}
		if kafkaServes(n, "tenant") || !kafkaServes(n, "neighbour") || !kafkaServes(n, "iggy") || !kafkaServes(n, "iggy") {
			t.Error("only the tenant's Kafka connection should be closed")
		}
		if resp, text := do("GET", "/streams", ""); resp.StatusCode != http.StatusTooManyRequests || !resp.Close {
			t.Errorf("HTTP: status %d: %s", resp.StatusCode, text)
		}
		_ = first.Conn.Close()
		if time.Sleep(time.Second); !kafkaServes(n, "tenant") {
			t.Error("a closed connection still counts")
		}
		n.Limit(quota.Entity{User: quota.Part{Kind: quota.Default}}, quota.ConnectionsMax, 0)

		n.Limit(quota.Entity{IP: quota.Name("127.0.1.1")}, quota.ConnectionsMax, 1) // which root's client holds
		frames(n, "tenant")                                                         // from 127.0.1.2
		probe, _ := do("GET", "/healthz", "")
		if resp, _ := do("GET", "/streams", ""); kafkaServes(n, "iggy") || probe.StatusCode != 200 || resp.StatusCode != 429 {
			t.Errorf("beyond the address's limit: status %d for a probe and %d for a request", probe.StatusCode, resp.StatusCode)
		}

		n.Limit(quota.Entity{IP: quota.Part{Kind: quota.Default}}, quota.ConnectionCreationRate, 2) // a burst of 20
		var conns []*fleet.FrameClient
		for range 30 {
			conns = append(conns, n.DialFrames(1))
		}
		served := 0
		for _, c := range conns {
			c.Start(&wire.Ping{})
			if _, err := io.ReadFull(c.Conn, make([]byte, wire.HeaderSize)); err == nil {
				served++
			}
		}
		if served != 23 {
			t.Errorf("%d connections were served, want the burst, one more, and two after a delay", served)
		}
	})
}

func TestQuotasSurviveARestart(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		n.Limit(quota.Entity{User: quota.Name("a\nb"), ClientID: quota.Part{Kind: quota.Default}}, quota.RequestPercentage, 0.5)
		n.Limit(quota.Entity{IP: quota.Name("0::1")}, quota.ConnectionsMax, 3)
		f.Stop(1)
		f.Start(1)
		want := `[user="a\nb", client-id=<default>: request_percentage=0.5 ip="::1": connections_max=3]`
		if got := fmt.Sprint(f.Running[1].Catalog().Quotas().Changes()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// It also runs under the race detector.
func TestQuotaChangesWhileClientsWait(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		keys := []quota.Key{quota.ProducerByteRate, quota.ConsumerByteRate}
		for _, key := range keys {
			n.Limit(fleet.OfTenant, key, tenantRate)
		}
		const count = 30
		c := n.Iggy("tenant")
		var clients sync.WaitGroup
		clients.Go(func() {
			p := c.Producer("s", "t", client.WithBatchMessages(1))
			for i := range count {
				_ = p.Enqueue(t.Context(), client.Message{Payload: numbered(i)}, nil) // Close reports any failure
			}
			if err := p.Close(t.Context()); err != nil {
				t.Error(err)
			}
		})
		clients.Go(func() {
			seen := map[int]bool{}
			for m, err := range c.Consumer("s", "t", "c").Messages(t.Context()) {
				if err != nil {
					t.Error(err)
					return
				}
				if seen[numberOf(m.Payload)] = true; len(seen) == count {
					return
				}
			}
		})
		f.Await("throttling", func() bool { return n.Running[1].Broker.Throttled(quota.ProducerByteRate) > 0 })
		for _, rate := range []float64{2 * tenantRate, tenantRate, 0} {
			for _, key := range keys {
				n.Limit(fleet.OfTenant, key, rate)
			}
		}
		clients.Wait()
		wantAscending(n)
	})
}
