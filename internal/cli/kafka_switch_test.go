package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// switchRig connects to the Kafka listeners of a cluster in virtual time.
type switchRig struct {
	*whippettest.Cluster
	t    *testing.T
	root *client.Client
	tls  *tls.Config
}

func withSwitchRig(t *testing.T, nodes int, configure func(*server.Config), test func(*testing.T, *switchRig)) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		r := &switchRig{Cluster: whippettest.StartCluster(t, nodes, whippettest.WithConfig(configure)), t: t}
		var err error
		r.root, err = client.Connect(t.Context(), r.ConnectionString(), client.WithDialer(r.Cluster))
		r.ok(nil, err)
		defer func() { _ = r.root.Close() }()
		test(t, r)
	})
}

func (r *switchRig) ok(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *switchRig) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := r.Cluster.Dial(ctx, address)
	if err == nil && r.tls != nil {
		conn = tls.Client(conn, r.tls)
	}
	return conn, err
}

func (r *switchRig) options(node int, user, clientID string) client.Options {
	o := client.Options{Addresses: r.KafkaAddrs()[node:][:1], Username: user, Password: user, Name: clientID}
	o.Dialer, o.Reconnect.Retries = r, -1
	return (&connect.Plan{Options: o}).ForKafkaListener()
}

func (r *switchRig) connect(node int, user, clientID string) *client.Client {
	r.t.Helper()
	c, err := connect.Open(r.t.Context(), r.options(node, user, clientID))
	r.ok(nil, err)
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

// raw returns a function that makes requests on a switched connection without SASL.
func (r *switchRig) raw() func(wire.Request) error {
	conn, err := r.options(0, "", "").Dialer.Dial(r.t.Context(), r.KafkaAddrs()[0])
	r.ok(nil, err)
	r.t.Cleanup(func() { _ = conn.Close() })
	id, number := wire.NewID(), uint64(0)
	return func(q wire.Request) error {
		body, head := q.Append(nil), make([]byte, wire.HeaderSize)
		h := wire.RequestHeader{Client: id, Size: uint32(len(head) + len(body))}
		if h.SetCommand(q.Code(), body); h.Operation != wire.OpRegister {
			number++
			h.Session, h.Request = 1, number
		}
		h.Put(head)
		_, _ = conn.Write(slices.Concat(head, body))
		var reply wire.ReplyHeader
		if _, err := io.ReadFull(conn, head); err != nil {
			return err
		} else if err := reply.Decode(head); err != nil {
			return err
		}
		body = make([]byte, reply.Size-wire.HeaderSize)
		r.ok(io.ReadFull(conn, body))
		_, err := reply.Payload(body)
		return err
	}
}

func rootLogin(v wire.Version) *wire.LoginRegister {
	return &wire.LoginRegister{Version: wire.ClientVersion{Protocol: v, SDKName: "t", SDKVersion: "1"}, Username: "iggy", Password: "iggy"}
}

func (r *switchRig) send(c *client.Client, partition uint32, size int) {
	r.t.Helper()
	r.ok(c.Send(r.t.Context(), "kafka", "t", wire.PartitionID(partition), client.Message{Payload: make([]byte, size)}))
}

func TestSwitchedConnectionsInACluster(t *testing.T) {
	withSwitchRig(t, 3, func(c *server.Config) { c.Cluster.Forwarding = false }, func(t *testing.T, r *switchRig) {
		ctx := t.Context()
		for i, user := range []string{"", "", "", "iggy", "iggy", "iggy"} {
			c := r.connect(i%3, user, "")
			r.ok(c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{Name: "t", Create: true, PartitionsCount: 2, ReplicationFactor: 1}))
			r.ok(nil, c.CreatePartitions(ctx, "kafka", "t", 1))
			for partition := range uint32(3) {
				r.send(c, partition, 1)
				polled, err := c.Poll(ctx, client.PollRequest{Stream: "kafka", Topic: "t", Partition: partition, Strategy: wire.FromFirst()})
				if r.ok(nil, err); polled.Count != 1 {
					t.Errorf("client %d: partition %d has %d records", i, partition, polled.Count)
				}
			}
			if _, err := c.Users(ctx); errors.Is(err, wire.ErrUnauthorized) != (user == "") {
				t.Errorf("client %d lists the users: %v", i, err)
			}
			r.ok(nil, c.DeleteTopic(ctx, "kafka", "t"))
		}
		anonymous, root := r.connect(0, "", ""), r.connect(0, "iggy", "")
		if _, err := anonymous.ProbeHealth(ctx); !errors.Is(err, wire.ErrUnauthenticated) {
			t.Errorf("an anonymous health probe: %v", err)
		}
		r.Nodes()[1].Kill()
		r.Nodes()[2].Kill()
		r.ok(root.ProbeHealth(ctx))
	})
}

// An anonymous change has no session, and still applies only once, and only to the topic that was pinned.
func TestSwitchedAnonymousChanges(t *testing.T) {
	withSwitchRig(t, 3, func(*server.Config) {}, func(t *testing.T, r *switchRig) {
		r.CreateTopic("t", 1)
		ctx, c := t.Context(), r.connect(0, "", "")
		pinned, err := c.Pin(ctx, wire.Object{Kind: wire.ObjectKafkaTopic, Name: wire.Name("t")})
		r.ok(nil, errors.Join(err, r.root.DeleteTopic(ctx, "kafka", "t")))
		r.CreateTopic("t", 1)
		if err := c.DeleteTopic(pinned, "kafka", "t"); !errors.Is(err, wire.ErrStalePin) {
			t.Fatalf("the deletion of a replaced topic: %v", err)
		}
		r.Nodes()[1].Pause()
		r.Nodes()[2].Pause()
		result := make(chan error)
		go func() { result <- c.CreatePartitions(ctx, "kafka", "t", 1) }()
		time.Sleep(12 * time.Second)
		r.Nodes()[1].Resume()
		r.Nodes()[2].Resume()
		outcome := <-result
		topic, err := r.root.KafkaTopic(ctx, "t")
		if r.ok(nil, err); topic.PartitionsCount > 2 || !errors.Is(outcome, client.ErrOutcomeUnknown) {
			t.Errorf("%d partitions after a change without a quorum: %v", topic.PartitionsCount, outcome)
		}
	})
}

func TestSwitchedConnectionKeepsItsIdentity(t *testing.T) {
	withSwitchRig(t, 1, func(c *server.Config) { c.Kafka.AnonymousUser = "guest" }, func(t *testing.T, r *switchRig) {
		r.ok(r.root.CreateUser(t.Context(), wire.CreateUser{Username: "guest", Password: "guest", Status: wire.UserActive}))
		if r.raw()(rootLogin(v012.Version0)) == nil {
			t.Error("a login of protocol 0.12 is accepted")
		}
		ask := r.raw()
		r.ok(nil, ask(rootLogin(wire.CurrentVersion)))
		r.ok(nil, ask(&wire.GetKafkaTopics{}))
		if err := ask(&wire.ConfigureKafkaTopic{Name: "t", Create: true}); !errors.Is(err, wire.ErrUnauthorized) {
			t.Errorf("credentials after the switch have an effect: %v", err)
		}
		if err := ask(&wire.Ticket{}); !errors.Is(err, wire.ErrFeatureUnavailable) {
			t.Errorf("ticket: %v", err)
		}
		r.ok(nil, r.root.DeleteUser(t.Context(), "guest"))
		r.ok(r.root.CreateUser(t.Context(), wire.CreateUser{Username: "successor", Password: "secret", Status: wire.UserActive}))
		if err := ask(&wire.GetClusterMetadata{}); !errors.Is(err, wire.ErrUnauthenticated) {
			t.Errorf("after the user's deletion: %v", err)
		}
	})
}

func TestSwitchedConnectionEndsWithItsCertificate(t *testing.T) {
	ca := testca.New(t, "ca")
	always := func(c *x509.Certificate) { c.NotBefore = time.Unix(0, 0) } // virtual time begins in 2000
	ca = ca.Issue(pkix.Name{CommonName: "root"}, testca.AsCA, always)
	own := ca.Issue(pkix.Name{CommonName: "node"}, always)
	withSwitchRig(t, 1, func(c *server.Config) {
		c.Kafka.TLS.Enabled, c.Kafka.TLS.CertFile, c.Kafka.TLS.KeyFile = true, own.CertFile, own.KeyFile
		c.Kafka.AnonymousUser, c.Kafka.ClientAuth, c.Kafka.ClientCAFile, c.Kafka.Mechanisms = "", "required", ca.CertFile, []string{}
	}, func(t *testing.T, r *switchRig) {
		r.tls = ca.Client(ca.Issue(pkix.Name{CommonName: "app"}, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Minute) }))
		ask := r.raw()
		r.ok(nil, ask(rootLogin(wire.CurrentVersion)))
		time.Sleep(50 * time.Second) // beyond the deadlines of the handshake
		r.ok(nil, ask(&wire.GetMe{}))
		if time.Sleep(11 * time.Second); ask(&wire.GetMe{}) == nil {
			t.Error("the connection outlives its certificate")
		}
	})
}

func TestSwitchedConnectionsHaveLimits(t *testing.T) {
	limit := func(c *server.Config) { c.Kafka.AnonymousUser, c.Kafka.ConnectionsMax = "guest", 3 }
	withSwitchRig(t, 1, limit, func(t *testing.T, r *switchRig) {
		ctx := t.Context()
		r.CreateTopic("t", 1)
		run := func(args ...string) { r.ok(nil, runConnected(t, r.root, args)) }
		run("user", "create", "guest", "guest", "-g", "manage_streams,send_messages,poll_messages")
		slow, fast := r.connect(0, "", "slow"), r.connect(0, "", "fast")
		run("quota", "set", "--client", "slow", "producer_byte_rate=1000", "controller_mutation_rate=1")
		run("quota", "set", "--user", "guest", "connections_max=2")
		for name, act := range map[string]func(*client.Client){
			"sends":     func(c *client.Client) { r.send(c, 0, 5000) },
			"mutations": func(c *client.Client) { r.ok(nil, c.CreatePartitions(ctx, "kafka", "t", 13)) },
		} {
			for _, c := range []*client.Client{fast, slow} {
				start := time.Now()
				act(c)
				if act(c); time.Since(start) > 2*time.Second != (c == slow) {
					t.Errorf("%s took %v; with a quota: %t", name, time.Since(start), c == slow)
				}
			}
		}
		refuses := func(user string) {
			t.Helper()
			if c, err := connect.Open(ctx, r.options(0, user, "")); err == nil {
				t.Errorf("user %q exceeds a connection limit (%v)", user, c.Close())
			}
			synctest.Wait()
		}
		refuses("")
		r.connect(0, "iggy", "")
		refuses("iggy")
		r.ok(nil, fast.Close())
		time.Sleep(time.Second)
		r.connect(0, "", "")
	})
}

// runConnected runs a command on an existing connection.
func runConnected(t *testing.T, conn *client.Client, args []string) error {
	g, p := &grammar{}, Process{Args: args, Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }}
	parser, err := newParserFor(g, p)
	if err != nil {
		return err
	}
	kctx, err := parser.Parse(args)
	if err != nil {
		return err
	}
	return kctx.Run(&core.Invocation{Process: p, Ctx: t.Context(), Globals: &g.Globals, Out: &output.Printer{W: io.Discard}, Conn: conn})
}
