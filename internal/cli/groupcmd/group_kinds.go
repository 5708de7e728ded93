package groupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

// Besides Kafka's groups, "group" covers the consumers of Iggy's protocol. These belong to one topic each, and those with the same kind
// and name appear as one group. A terminal shows them unasked; scripts and changes need --kind.

const (
	kindKafka = "kafka"
	kindAll   = "all"
)

var groupKinds = map[wire.ConsumerKind]string{
	wire.ConsumerGroup: "iggy", wire.ConsumerSingle: "standalone", wire.ConsumerExternalGroup: "external",
}

// groupKindFlag is the kind of group that a command changes.
type groupKindFlag struct {
	Kind string `name:"kind" enum:"kafka,iggy,standalone,external" default:"kafka" placeholder:"KIND" help:"The kind that \"group list\" shows: kafka (the default), iggy, standalone or external."`
}

// groupFilter selects the groups that a command shows.
type groupFilter struct {
	core.RegexFlag `embed:""`
	Kind           string `name:"kind" enum:",all,kafka,iggy,standalone,external" default:"" placeholder:"KIND" help:"kafka; iggy, standalone or external for the consumers of Iggy's clients; or all. Default: all on a terminal, kafka in scripts."`
}

func (f groupFilter) kind(inv *core.Invocation) string {
	if inv.Out.Terse && !inv.Out.JSON {
		return cmp.Or(f.Kind, kindAll)
	}
	return cmp.Or(f.Kind, kindKafka)
}

func (f groupFilter) includesKafka() bool {
	return f.Kind == "" || f.Kind == kindAll || f.Kind == kindKafka
}

// iggyGroups returns the selected groups that are not Kafka's. Unless --kind asks for them, they cannot fail the command or hold it up.
func (f groupFilter) iggyGroups(inv *core.Invocation, wanted func(name string) bool) ([]iggyGroup, error) {
	switch kind := f.kind(inv); {
	case kind == kindKafka:
		return nil, nil
	case f.Kind != "":
		return findIggyGroups(inv, inv.Ctx, kind, nil, wanted)
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	groups, err := findIggyGroups(inv, ctx, kindAll, nil, wanted)
	if err != nil {
		inv.Warn("groups of Iggy's clients may be missing; --kind all waits for them, and reports errors")
	}
	return groups, nil
}

// iggyGroup is the consumers of one kind and name.
type iggyGroup struct {
	kind, name string
	parts      []topicReader
}

type topicReader struct {
	core.Reader
	topic      core.TopicArgs
	partitions uint32 // of the topic
}

// findIggyGroups searches the given topics, or all. It skips those whose consumers the user may not see. With an error, it returns the
// groups of the other topics.
func findIggyGroups(inv *core.Invocation,
	ctx context.Context, kind string, within []wire.KafkaPartitions, wanted func(name string) bool,
) (groups []iggyGroup, _ error) {
	all, err := inv.Conn.KafkaTopics(ctx)
	if err != nil {
		return nil, core.Failed(core.NeedsKafkaNames(err), "list the topics")
	}
	all = slices.DeleteFunc(all, func(t wire.KafkaTopic) bool {
		return len(within) > 0 && !slices.ContainsFunc(within, func(p wire.KafkaPartitions) bool { return p.Topic == t.Name })
	})
	topics := make([]core.TopicArgs, len(all))
	for i := range all {
		topics[i] = core.ArgsOf(&all[i])
	}
	pool := lagPool{inv: inv, idle: make(chan *client.Client, lagConcurrency), list: visibleReaders}
	defer pool.close()
	found, err := pool.readAll(ctx, topics)
	index := map[[2]string]int{}
	for i, readers := range found {
		for _, r := range readers {
			g := iggyGroup{kind: groupKinds[r.Kind], name: cmp.Or(r.Name, fmt.Sprint(r.NumericID))}
			if kind != kindAll && kind != g.kind || !wanted(g.name) {
				continue
			}
			key := [2]string{g.kind, g.name}
			if _, known := index[key]; !known {
				index[key], groups = len(groups), append(groups, g)
			}
			parts := &groups[index[key]].parts
			*parts = append(*parts, topicReader{r, topics[i], all[i].PartitionsCount})
		}
	}
	slices.SortStableFunc(groups, func(a, b iggyGroup) int { return cmp.Compare(a.name, b.name) })
	return groups, err
}

func visibleReaders(ctx context.Context, conn *client.Client, t core.TopicArgs) ([]core.Reader, error) {
	all, err := allReaders(ctx, conn, t)
	if core.Concealed(err) {
		return nil, nil
	}
	return all, err
}

func oneOf(names ...string) func(string) bool {
	return func(name string) bool { return slices.Contains(names, name) }
}

// namesakeAdvice tells how to address a group of another kind that has a Kafka group's name. It is empty if none is found.
func namesakeAdvice(inv *core.Invocation, name string, within []wire.KafkaPartitions) string {
	if inv.Given["kind"] || inv.Out.JSON || inv.Out.Quiet {
		return ""
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	if groups, _ := findIggyGroups(inv, ctx, kindAll, within, oneOf(name)); len(groups) > 0 {
		return fmt.Sprintf("For the %s group %s, add --kind %[1]s.", groups[0].kind, localnode.Quote(name))
	}
	return ""
}

// groupFailed is kafkaGroupFailed for a command that takes --kind.
func groupFailed(inv *core.Invocation, err error, action, name string) error {
	explained := kafkaGroupFailed(err, action, name)
	if refusal, refused := errors.AsType[*wire.Refusal](err); errors.Is(err, wire.ErrConsumerGroupNameNotFound) ||
		refused && refusal.Code != wire.ErrConsumerGroupPartitionNotOwned {
		if advice := namesakeAdvice(inv, name, nil); advice != "" {
			return core.WithAdvice(explained.Error(), advice)
		}
	}
	return explained
}

func groupNotFound(name string) error {
	return kafkaGroupFailed(wire.ErrConsumerGroupNameNotFound, "find", name)
}

type iggyGroupView struct {
	Name    string           `json:"name"`
	Kind    string           `json:"kind"`
	Members uint32           `json:"members_count"`
	Lag     uint64           `json:"lag"`
	Topics  []string         `json:"topics"`
	Offsets []iggyOffsetView `json:"offsets,omitempty"`

	waiting uint64 // the age of the oldest unread record, in µs
}

// iggyOffsetView counts as Kafka does: the committed offset is that of the next record.
type iggyOffsetView struct {
	Topic     string  `json:"topic"`
	Partition uint32  `json:"partition_id"`
	Committed *uint64 `json:"committed_offset"`
	End       uint64  `json:"end_offset"`
	Lag       uint64  `json:"lag"`
}

func (g iggyGroup) summary() iggyGroupView {
	v := iggyGroupView{Name: g.name, Kind: g.kind}
	for _, p := range g.parts {
		lag, waiting := p.Behind()
		v.waiting = max(v.waiting, waiting)
		v.Members, v.Lag, v.Topics = v.Members+p.Members, v.Lag+lag, append(v.Topics, p.topic.Path())
	}
	return v
}

func (g iggyGroup) show(out *output.Printer) {
	v, offsets := g.summary(), output.Sheet{Header: []string{"Topic", "Partition", "Committed", "Log End", "Lag", "Lag Time"}}
	for _, p := range g.parts {
		for _, l := range p.Lags {
			o := iggyOffsetView{Topic: p.topic.Path(), Partition: l.PartitionID, End: l.End, Lag: l.Messages()}
			if l.Stored {
				o.Committed = &l.Next
			}
			v.Offsets = append(v.Offsets, o)
			offsets.Rows = append(offsets.Rows, []string{
				o.Topic, fmt.Sprint(o.Partition), render.WholeNumber(o.Committed), fmt.Sprint(o.End), fmt.Sprint(o.Lag), render.Waited(l.Waiting),
			})
		}
	}
	out.Details("Property", "Value", [][]string{
		{"Group", v.Name}, {"Kind", v.Kind}, {"Members", fmt.Sprint(v.Members)}, {"Total lag", fmt.Sprint(v.Lag)},
	}, v)
	if !out.JSON {
		out.Sheet(offsets)
	}
}
