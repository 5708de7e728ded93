package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

type clusterWaitCmd struct {
	Limit time.Duration `name:"limit" default:"2m" placeholder:"DURATION" help:"Fail after this long; 0 checks once. Default: ${default}."`
}

// Run polls the cluster's status until every node is ready.
func (c *clusterWaitCmd) Run(inv *invocation) error {
	if c.Limit < 0 {
		return badUsage("--limit must not be negative")
	}
	inv.out.Executing("wait until all nodes are ready")
	began := time.Now()
	inv.awaitServer = c.Limit
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	nodes, err := awaitReadyNodes(inv, conn, began, c.Limit)
	if err != nil {
		return fmt.Errorf("%w%s", err, waitAdvice(nodes))
	}
	inv.out.Done(nodes, "All nodes are ready.")
	return nil
}

// awaitReadyNodes returns the nodes of the last status. It returns them with an error only if the time is up.
func awaitReadyNodes(inv *invocation, conn *client.Client, began time.Time, limit time.Duration) ([]nodeStateView, error) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		ctx, cancel := context.WithTimeout(inv.ctx, statusLimit)
		status, err := conn.ClusterStatus(ctx, true) // the nodes' conditions come with the groups
		cancel()
		if noExtension(err) || errors.Is(err, wire.ErrUnauthorized) {
			return nil, failed(err, "get the cluster's status")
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
		case <-inv.ctx.Done():
			return nil, inv.ctx.Err()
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
