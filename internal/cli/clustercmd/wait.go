package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

type clusterWaitCmd struct {
	Limit time.Duration `name:"limit" default:"2m" placeholder:"DURATION" help:"Fail after this long; 0 checks once. Default: ${default}."`
}

// Run polls the cluster's status until every node is ready.
func (c *clusterWaitCmd) Run(inv *core.Invocation) error {
	if c.Limit < 0 {
		return core.BadUsage("--limit must not be negative")
	}
	inv.Out.Executing("wait until all nodes are ready")
	began := time.Now()
	inv.AwaitServer = c.Limit
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	nodes, err := AwaitReadyNodes(inv, conn, began, c.Limit)
	if err != nil {
		return fmt.Errorf("%w%s", err, waitAdvice(nodes))
	}
	inv.Out.Done(nodes, "All nodes are ready.")
	return nil
}

// AwaitReadyNodes returns the nodes of the last status. It returns them with an error only if the time is up.
func AwaitReadyNodes(inv *core.Invocation, conn *client.Client, began time.Time, limit time.Duration) ([]nodeStateView, error) {
	tick := time.NewTicker(core.WatchEvery)
	defer tick.Stop()
	for {
		ctx, cancel := context.WithTimeout(inv.Ctx, core.StatusLimit)
		status, err := conn.ClusterStatus(ctx, true) // the nodes' conditions come with the groups
		cancel()
		if core.NoExtension(err) || errors.Is(err, wire.ErrUnauthorized) {
			return nil, core.Failed(err, "get the cluster's status")
		}
		var nodes []nodeStateView // none without a status
		if err == nil {
			nodes = statusView(status).Nodes
			err = checkNodesReady(nodes)
		}
		if err == nil {
			return nodes, nil
		}
		if time.Since(began) >= limit {
			return nodes, fmt.Errorf("the cluster is not ready after %v: %w", limit, err)
		}
		select {
		case <-inv.Ctx.Done():
			return nil, inv.Ctx.Err()
		case <-tick.C:
		}
	}
}

// waitAdvice says what to do about nodes that do not become ready by themselves.
func waitAdvice(nodes []nodeStateView) string {
	for _, n := range nodes {
		if !n.Reachable {
			return fmt.Sprintf(`. Start or replace %s, or remove it with "whippet cluster remove-node %[1]s --dead", which also shows what `+
				"blocks a removal that has begun", n.Name)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	return `. "whippet cluster status" lists the partitions without a primary, and the logs of their nodes have the cause`
}

// checkNodesReady names the nodes that are not ready, and why.
func checkNodesReady(nodes []nodeStateView) error {
	var problems []string
	for _, n := range nodes {
		switch {
		case !n.Reachable:
			problems = append(problems, n.Name+" is unreachable")
		case n.Condition == nil:
			problems = append(problems, n.Name+" did not report its status")
		case *n.Condition != wire.NodeReady:
			problems = append(problems, n.Name+": "+*n.Condition)
		}
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}
