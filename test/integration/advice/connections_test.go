package advice

import (
	"context"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// connectionAdvice has the connections and the links that a node refuses.
func connectionAdvice() []adviceCase {
	stopLeak := func(o *operator) {
		o.inspect("cluster connections", "bob|iggy")
		o.stopClients()
	}
	raiseQuota := func(o *operator) { o.run("quota set", "LIMIT", "1000") }
	useSecret := func(o *operator, node int, letter string) {
		o.restartWith(node, func(c *server.Config) {
			c.Cluster.AuthEnabled = true
			c.Cluster.Secret = strings.Repeat(letter, 32)
		})
	}
	return []adviceCase{
		{diagnosis.ConnectionsRefused, `of the user "bob", because of the quota connections_max`, 1, func(o *operator) {
			o.whippet("quota set --user-defaults connections_max=2")
			o.leakConnections(1)
		}, remedies{"Stop or correct a client": stopLeak, "raise the quota": raiseQuota}},
		{diagnosis.ConnectionsRefused, "from " + leakingHost, 1, func(o *operator) {
			o.whippet("quota set --ip " + leakingHost + " connections_max=2")
			o.leakConnections(1)
		}, remedies{"Stop or correct a client": stopLeak, "raise the quota": raiseQuota}},
		{diagnosis.ConnectionsRefused, "n3 refuses connections of all clients", 3, func(o *operator) {
			o.restartWith(3, func(c *server.Config) { c.Bus.MaxConnections = 4 })
			o.leakConnections(3)
		}, remedies{
			"Stop or correct a client": stopLeak,
			"raise that setting":       func(o *operator) { o.restartWith(3, func(c *server.Config) { c.Bus.MaxConnections = 1000 }) },
		}},
		{diagnosis.ConnectionsRefused, `on the Kafka listener "main"`, 1, func(o *operator) {
			o.restartWith(1, func(c *server.Config) { c.Kafka.ConnectionsMax = 2 })
			o.stopClients = o.repeat(5*time.Second, func(ctx context.Context) {
				conn, err := o.Dialer()(ctx, fleet.KafkaAddressOf(1))
				if err == nil {
					context.AfterFunc(ctx, func() { _ = conn.Close() })
				}
			})
		}, remedies{
			"Stop or correct a client": stopLeak,
			"raise that setting":       func(o *operator) { o.restartWith(1, func(c *server.Config) { c.Kafka.ConnectionsMax = 1000 }) },
		}},
		{diagnosis.UnreachableAddress, "at 127.0.1.2 is blocked, because it cannot connect to", 3, startOutsideWorker, remedies{
			"to cluster.forwarded_networks": func(o *operator) {
				o.stopClients()
				for node := 1; node <= 3; node++ {
					o.restartWith(node, func(c *server.Config) { c.Cluster.ForwardedNetworks = []string{"127.0.1.2/32"} })
					o.Settle()
				}
				startOutsideWorker(o)
				time.Sleep(10 * time.Second) // long enough for a new finding
			},
		}},
		{diagnosis.NodeProblem, "n3 uses a different secret", 3, func(o *operator) {
			useSecret(o, 1, "a")
			useSecret(o, 2, "a")
			useSecret(o, 3, "b")
		}, remedies{"restart the node that differs": func(o *operator) { useSecret(o, 3, "a") }}},
	}
}

// startOutsideWorker polls with auto-commit as Iggy 0.9's client does, and reaches only n1.
func startOutsideWorker(o *operator) {
	o.await("a controller", func() bool { return o.health().Healthy })
	c := o.LoginFrames011(1)
	var roster wire.Roster
	o.Must(roster.Decode(c.Do(&wire.GetClusterMetadata{}).Body))
	poll := fleet.FramePoll(0, true)
	if len(roster.Nodes) == 1 {
		if c.Do(poll).Status != 0 {
			o.T.Fatal("the poll is not forwarded")
		}
		return
	}
	o.stopClients = o.repeat(time.Second, func(context.Context) { c.Do(&wire.GetPollRouting{PollMessages: *poll}) })
}

const leakingHost = "10.7.7.7"

// leakConnections opens one every five seconds, and closes them only in stopClients.
func (o *operator) leakConnections(node int) {
	o.await("a controller", func() bool { return o.health().Healthy })
	o.whippet("user create bob secret")
	dial := client.WithDialer(o.Net.Dialer(leakingHost))
	o.stopClients = o.repeat(5*time.Second, func(ctx context.Context) {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		c, err := client.Connect(attempt, "iggy://bob:secret@"+fleet.HostOf(node)+":8090", dial)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = c.Close() })
		}
	})
}
