package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// transferLimit is how long a move may take; the server itself gives up earlier.
const transferLimit = 10 * time.Second

// movedView is the document of a move. Term is that under the new leader.
type movedView struct {
	Moved     bool    `json:"moved"`
	Kind      string  `json:"kind"` // metadata or partition
	Stream    *string `json:"stream,omitempty"`
	Topic     *string `json:"topic,omitempty"`
	Partition *uint32 `json:"partition_id,omitempty"`
	Node      string  `json:"node"`
	Term      uint64  `json:"term"`
	// Preferred tells that the node is the partition's preferred one from now on.
	Preferred bool `json:"preferred"`
}

type clusterTransferCmd struct {
	Metadata  bool    `name:"metadata" help:"Transfer metadata leadership instead of a partition's."`
	To        string  `name:"to" placeholder:"NODE" help:"Name of the target node. Default: the most up-to-date follower."`
	Stream    string  `arg:"" optional:"" name:"stream" help:"Stream ID or name."`
	Topic     string  `arg:"" optional:"" name:"topic" help:"Topic ID or name."`
	Partition *uint32 `arg:"" optional:"" name:"partition" help:"Partition ID."`
}

// Run hands over and leaves the preference as it is: the balancer may bring a primary back later.
func (c *clusterTransferCmd) Run(inv *core.Invocation) error {
	if c.Metadata {
		if c.Stream != "" {
			return core.BadUsage("--metadata and a partition are mutually exclusive")
		}
		inv.Out.Executing("transfer the lead of the metadata%s", toNode(c.To))
		reply, err := transferLeadership(inv, wire.TransferLeader{Kind: wire.TransferMetadata, Target: c.To}, "metadata leadership")
		if err != nil {
			return err
		}
		inv.Out.Result(movedView{Moved: true, Kind: "metadata", Node: reply.Node, Term: reply.Term},
			fmt.Sprintf("Transferred metadata leadership to %s (term %d)", reply.Node, reply.Term),
			"%s leads the metadata now (term %d)", reply.Node, reply.Term)
		return nil
	}
	if partition, err := strconv.ParseUint(c.Topic, 10, 32); err == nil && c.Partition == nil { // a Kafka name and a partition
		t, err := core.KafkaTopicArg{Name: c.Stream}.Resolve(inv)
		if err != nil {
			return err
		}
		return MovePartition(inv, t, uint32(partition), c.To, false)
	}
	if c.Partition == nil {
		return core.BadUsage("specify a stream, a topic and a partition, or --metadata")
	}
	var args core.TopicArgs
	if err := errors.Join(args.Stream.Parse(c.Stream), args.Topic.Parse(c.Topic)); err != nil {
		return core.BadUsage("%v", err)
	}
	conn, err := inv.Connect()
	if err == nil {
		err = inv.ResolveTopic(conn, &args.Stream, &args.Topic)
	}
	if err != nil {
		return err
	}
	return MovePartition(inv, args, *c.Partition, c.To, false)
}

func MovePartition(inv *core.Invocation, t core.TopicArgs, partition uint32, node string, keep bool) error {
	what := fmt.Sprintf("the primary of partition %d of %s", partition, t)
	inv.Out.Executing("move %s%s", what, toNode(node))
	reply, err := transferLeadership(inv, wire.TransferLeader{
		Kind: wire.TransferPartition, Stream: t.Stream.Identifier, Topic: t.Topic.Identifier, Partition: partition, Target: node, Keep: keep,
	}, what)
	if err != nil {
		return err
	}
	stream, topic := t.Stream.String(), t.Topic.String()
	doc := movedView{
		Moved: true, Kind: "partition", Stream: &stream, Topic: &topic, Partition: &partition,
		Node: reply.Node, Term: reply.Term, Preferred: keep,
	}
	text := fmt.Sprintf("%s is at %s now (term %d)", what, reply.Node, reply.Term)
	short := fmt.Sprintf(inv.Out.Terms("Moved the primary of %s, partition %d, to %s (term %d)"), t.Path(), partition, reply.Node, reply.Term)
	if keep {
		text += " and belongs there"
		short += ", which is now its preferred node"
	}
	inv.Out.Result(doc, short, "%s", strings.ToUpper(text[:1])+text[1:])
	return nil
}

func toNode(name string) string {
	if name == "" {
		return ""
	}
	return " to " + name
}

// transferLeadership asks for a move and explains why it did not happen.
func transferLeadership(inv *core.Invocation, req wire.TransferLeader, what string) (*wire.TransferLeaderReply, error) {
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, transferLimit)
	defer cancel()
	if req.Target != "" {
		if err := canLead(ctx, conn, req.Target); err != nil {
			return nil, err
		}
	}
	reply, err := conn.TransferLeader(ctx, req)
	if err != nil {
		return nil, notMoved(err, what, req.Target)
	}
	return reply, nil
}

// notMoved explains why a move did not happen.
func notMoved(err error, what, target string) error {
	switch {
	case core.NoExtension(err):
		err = fmt.Errorf("the server does not support leadership transfer (%w)", err)
	case errors.Is(err, wire.ErrTransientNotAccepted):
		taker := "no other node took over, all are"
		if target != "" {
			taker = target + " did not take over, it is"
		}
		err = fmt.Errorf("%s down or lagging (%w)", taker, err)
	}
	return core.Failed(err, "move %s", what)
}

// canLead checks a node's name, and that the node is there: the server would only say that it did not take over.
func canLead(ctx context.Context, conn *client.Client, name string) error {
	roster, err := conn.ClusterMetadata(ctx)
	if err != nil {
		return core.Failed(err, "get the cluster's nodes")
	}
	var names []string
	for _, n := range roster.Nodes {
		names = append(names, n.Name)
	}
	if !slices.Contains(names, name) {
		return fmt.Errorf("node %q not found: the cluster has %s", name, strings.Join(names, ", "))
	}
	if status, err := conn.ClusterStatus(ctx, false); err == nil {
		for _, n := range status.Nodes {
			if n.Name == name && !n.Reachable {
				return fmt.Errorf("%s is unreachable and cannot become the leader", name)
			}
		}
	}
	return nil
}
