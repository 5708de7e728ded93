package topiccmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// factorFlag is the replication factor of topic create and topic update.
type factorFlag struct {
	Factor *uint32 `name:"replication-factor" placeholder:"N" help:"Number of nodes that hold each partition. Default for a new topic: three, or all nodes if there are fewer."`
}

// addFactor adds the flag's value to the options of --set.
func (f factorFlag) addFactor(o wire.Options) (wire.Options, error) {
	switch _, set := o.Get(metadata.OptReplicationFactor); {
	case f.Factor == nil:
		return o, nil
	case set:
		return nil, core.BadUsage("--replication-factor and --set %s are mutually exclusive", metadata.OptReplicationFactor)
	case *f.Factor == 0:
		return nil, core.BadUsage("--replication-factor must be at least 1")
	}
	return o.Set(metadata.OptReplicationFactor, wire.Uint32Value(*f.Factor)), nil
}

// factorText returns the replication factor that a topic's options set.
func factorText(t *wire.TopicDetails) string {
	if v, set := t.Options.Get(metadata.OptReplicationFactor); set {
		return v.String()
	}
	return "the default"
}

// explainFactor adds the number of nodes to the server's refusal of a replication factor.
func explainFactor(ctx context.Context, conn *client.Client, err error) error {
	if !errors.Is(err, wire.ErrInvalidReplicationFactor) {
		return err
	}
	p, placementErr := conn.Placement(ctx)
	if placementErr != nil {
		return err
	}
	active := slices.DeleteFunc(p.Nodes, func(n wire.NodePlacement) bool { return n.State != "active" })
	return fmt.Errorf("%w; the cluster has %s", err, render.Plural(uint32(len(active)), "active node"))
}

// WarnOfFactor warns of two replicas in a cluster that could hold three.
func WarnOfFactor(inv *core.Invocation, topic string, factor uint32) {
	if factor != 2 {
		return
	}
	if info, err := inv.Conn.ClusterInfo(inv.Ctx, wire.GetClusterInfo{}); err != nil || len(info.Nodes) >= 3 {
		inv.Warn("%s", topicconfig.FactorWarning(topic))
	}
}

// factorIn returns the replication factor among options, or 0.
func factorIn(options wire.Options) uint32 {
	v, _ := options.Get(metadata.OptReplicationFactor)
	factor, _ := strconv.ParseUint(v.String(), 10, 32)
	return uint32(factor)
}

// changeFactor is a request of its own, so it could not be applied together with configs, all or none.
func (c *topicAlterConfigCmd) changeFactor(inv *core.Invocation) error {
	if c.Factor == nil {
		return core.BadUsage("--from-factor needs --replication-factor")
	}
	if other := inv.Given.First([]string{"set", "delete", "append", "subtract", "dry-run"}); other != "" {
		return core.BadUsage("--replication-factor and --%s are mutually exclusive", other)
	}
	inv.Out.Unannounced = true
	topics, err := c.selectByFactor(inv)
	if err != nil {
		return err
	}
	return core.ForEach(inv.Ctx, topics, func(t core.TopicArgs) error {
		defer inv.Unpin()
		if err := inv.Pin(t.Object()); err != nil {
			return err
		}
		unchanged := topicLimits{Compression: "none", MaxSize: "server_default"}
		return (&topicUpdateCmd{TopicArgs: t, topicLimits: unchanged, factorFlag: factorFlag{c.Factor}}).Run(inv)
	})
}

// selectByFactor returns the topics of --from-factor, or else that of the argument.
func (c *topicAlterConfigCmd) selectByFactor(inv *core.Invocation) (topics []core.TopicArgs, _ error) {
	if c.FromFactor == nil {
		t, err := c.Resolve(inv)
		return []core.TopicArgs{t}, err
	}
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	all, err := conn.KafkaTopics(inv.Ctx)
	if err != nil {
		return nil, core.Failed(core.NeedsKafkaNames(err), "list the topics")
	}
	for _, t := range all {
		if t.ReplicationFactor == *c.FromFactor {
			topics = append(topics, core.ArgsOf(&t))
		}
	}
	if len(topics) == 0 {
		inv.Warn("no topic has replication factor %d", *c.FromFactor)
	}
	return topics, nil
}

// topicPlacement returns nil if the server does not report placement, or the user may not see it.
func topicPlacement(ctx context.Context, conn *client.Client, stream, topic string) (*wire.TopicPlacement, error) {
	p, err := conn.TopicPlacement(ctx, stream, topic)
	if core.Concealed(err) {
		return nil, nil
	}
	return p, err
}

// addPlacement completes the document of a topic.
func (v *topicDetailsView) addPlacement(t *wire.TopicPlacement) {
	v.ReplicationFactor = t.ReplicationFactor
	for i, p := range t.Partitions {
		if i < len(v.Partitions) && v.Partitions[i].ID == p.ID {
			v.Partitions[i].Replicas, v.Partitions[i].Adding, v.Partitions[i].Removing = p.Replicas, p.Adding, p.Removing
		}
	}
}

// placementRows are the rows that topic get shows for the factor and for each partition's replicas.
func placementRows(t *wire.TopicPlacement) [][]string {
	var lines []string
	for _, p := range t.Partitions {
		names := slices.Clone(p.Replicas)
		for i, name := range names {
			if slices.Contains(p.Adding, name) {
				names[i] += " (adding)"
			} else if slices.Contains(p.Removing, name) {
				names[i] += " (removing)"
			}
		}
		lines = append(lines, fmt.Sprintf("%d: %s", p.ID, render.NodeList(names)))
	}
	rows := [][]string{{"Replication factor", strconv.FormatUint(uint64(t.ReplicationFactor), 10)}}
	if len(lines) > 0 {
		rows = append(rows, []string{"Replicas by partition", strings.Join(lines, "\n")})
	}
	return rows
}
