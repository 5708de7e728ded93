package whippettest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/whippettest"
)

// patience bounds waits that are expected to succeed. It ends hung tests, and asserts nothing about speed.
const patience = 2 * time.Minute

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// virtual runs a test in virtual time, beside other bubbles and beside tests in real time.
func virtual(t *testing.T, f func(*testing.T)) {
	t.Parallel()
	virtualtime.Test(t, f)
}

// orders is a client of partition 0 of the topic "orders".
type orders interface {
	send(value string) error
	readAll(count int) []string
}

type goOrders struct {
	t *testing.T
	*client.Client
}

func connectGo(t *testing.T, connection string, opts ...client.Option) goOrders {
	t.Helper()
	c, err := client.Connect(patient(t), connection, opts...)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return goOrders{t, c}
}

func (c goOrders) send(value string) error {
	ctx, p := patient(c.t), c.Producer("kafka", "orders")
	_, err := p.Send(ctx, client.Message{Payload: []byte(value)})
	return errors.Join(err, p.Close(ctx))
}

func (c goOrders) readAll(count int) (values []string) {
	for m, err := range c.Consumer("kafka", "orders", "").Messages(patient(c.t)) {
		must(c.t, err)
		if values = append(values, string(m.Payload)); len(values) == count {
			break
		}
	}
	return values
}

type kafkaOrders struct {
	t *testing.T
	*kgo.Client
}

func connectKafka(t *testing.T, cluster *whippettest.Cluster, opts ...kgo.Opt) kafkaOrders {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.KafkaAddrs()...), kgo.DefaultProduceTopic("orders"))...)
	must(t, err)
	t.Cleanup(c.Close)
	return kafkaOrders{t, c}
}

func (c kafkaOrders) send(value string) error {
	return c.ProduceSync(patient(c.t), kgo.StringRecord(value)).FirstErr()
}

func (c kafkaOrders) readAll(count int) (values []string) {
	c.AddConsumeTopics("orders")
	for ctx := patient(c.t); len(values) < count; {
		fetches := c.PollFetches(ctx)
		must(c.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

type fault struct {
	name       string
	begin, end func(*whippettest.Node)
}

var (
	kill    = fault{"kill", (*whippettest.Node).Kill, (*whippettest.Node).Restart}
	pause   = fault{"pause", (*whippettest.Node).Pause, (*whippettest.Node).Resume}
	isolate = fault{"isolate", (*whippettest.Node).Isolate, (*whippettest.Node).Heal}
)

// checkFailovers sends before, during and after each fault of the leader, and reads everything back.
func checkFailovers(t *testing.T, cluster *whippettest.Cluster, c orders, faults ...fault) {
	cluster.CreateTopic("orders", 1)
	var sent []string
	send := func(value string) {
		t.Helper()
		must(t, c.send(value))
		sent = append(sent, value)
	}
	send("first")
	for _, f := range faults {
		old := cluster.Leader("orders", 0)
		f.begin(old)
		send("during " + f.name)
		if cluster.Leader("orders", 0) == old {
			t.Fatalf("%v still leads after %s", old, f.name)
		}
		f.end(old)
		cluster.MoveLeader("orders", 0, old)
		send("after " + f.name)
	}
	if got := c.readAll(len(sent)); !slices.Equal(got, sent) {
		t.Errorf("read %q, sent %q", got, sent)
	}
}

func TestFailoversOnLoopback(t *testing.T) {
	t.Parallel()
	t.Run("Go client", func(t *testing.T) {
		t.Parallel()
		cluster := whippettest.StartCluster(t, 3, whippettest.WithLog())
		checkFailovers(t, cluster, connectGo(t, cluster.ConnectionString()), kill, pause, isolate)
	})
	t.Run("franz-go", func(t *testing.T) {
		t.Parallel()
		cluster := whippettest.StartCluster(t, 3)
		checkFailovers(t, cluster, connectKafka(t, cluster, kgo.MetadataMinAge(100*time.Millisecond)), kill)
	})
}

func TestFailoversInVirtualTime(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				cluster := whippettest.StartCluster(t, nodes)
				checkFailovers(t, cluster, connectGo(t, cluster.ConnectionString(), client.WithDialer(cluster)), kill, pause, isolate)
			})
		})
	}
}

// apiVersions is a Kafka request of version 0, which a node answers without asking any other.
var apiVersions = []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}

func askVersions(t *testing.T, cluster *whippettest.Cluster, n *whippettest.Node) net.Conn {
	t.Helper()
	c, err := cluster.DialContext(patient(t), "tcp", n.KafkaAddr())
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_, err = c.Write(apiVersions)
	must(t, err)
	return c
}

func readWithin(c net.Conn, limit time.Duration) error {
	_ = c.SetReadDeadline(time.Now().Add(limit))
	_, err := c.Read(make([]byte, 4096))
	return err
}

// checkConnections checks what a client's socket sees of each fault.
func checkConnections(t *testing.T) {
	cluster := whippettest.StartCluster(t, 1)
	n := cluster.Nodes()[0]
	open := askVersions(t, cluster, n)
	must(t, readWithin(open, patience))

	n.Pause()
	_, err := open.Write(apiVersions)
	must(t, err)
	conns := []net.Conn{open, askVersions(t, cluster, n)}
	for _, c := range conns {
		if err := readWithin(c, 200*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read from a paused node: %v", err)
		}
	}
	n.Resume()
	for _, c := range conns {
		must(t, readWithin(c, patience))
	}

	n.Pause()
	pending := askVersions(t, cluster, n)
	n.Kill()
	for _, c := range append(conns, pending) {
		if err := readWithin(c, patience); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read from a killed node: %v", err)
		}
	}
	for _, address := range []string{n.Addr(), n.KafkaAddr()} {
		if _, err := cluster.Dial(patient(t), address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("dial a killed node: %v", err)
		}
	}
	n.Restart()
	must(t, readWithin(askVersions(t, cluster, n), patience))
}

func TestConnectionsOnLoopback(t *testing.T) {
	t.Parallel()
	checkConnections(t)
}

func TestConnectionsInVirtualTime(t *testing.T) { virtual(t, checkConnections) }

func TestHalfClosedConnectionGetsItsReply(t *testing.T) {
	t.Parallel()
	cluster := whippettest.StartCluster(t, 1)
	c := askVersions(t, cluster, cluster.Nodes()[0])
	must(t, c.(*net.TCPConn).CloseWrite())
	must(t, c.SetReadDeadline(time.Now().Add(patience)))
	if reply, err := io.ReadAll(c); err != nil || len(reply) == 0 {
		t.Errorf("read %d bytes, %v", len(reply), err)
	}
}

// The batch is larger than the windows of the bridge, and than the size that the disks report.
func TestLargeBatchOnLoopback(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	cluster := whippettest.StartCluster(t, 1)
	cluster.CreateTopic("orders", 1)
	c, value := connectGo(t, cluster.Nodes()[0].ConnectionString()), string(make([]byte, 17<<20))
	must(t, c.send(value))
	if got := c.readAll(1); !slices.Equal(got, []string{value}) {
		t.Error("the message has changed")
	}
}

func TestCleanupClosesEverything(t *testing.T) {
	t.Parallel()
	var conn net.Conn
	t.Run("with a paused node", func(t *testing.T) {
		cluster := whippettest.StartCluster(t, 1)
		n := cluster.Nodes()[0]
		n.Pause()
		var err error
		conn, err = cluster.Dial(patient(t), n.Addr())
		must(t, err)
	})
	if conn == nil {
		return
	}
	defer func() { _ = conn.Close() }()
	if err := readWithin(conn, patience); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read after the test: %v", err)
	}
}
