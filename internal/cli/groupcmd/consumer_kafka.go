package groupcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// KafkaGroupView is a Kafka group on one topic.
type KafkaGroupView struct {
	readerView
	State      string            `json:"state,omitempty"` // empty if the user may only read the topic
	Group      []kafkaMemberView `json:"members"`
	Partitions []kafkaLagView    `json:"partitions"`
}

type kafkaMemberView struct {
	ID         string   `json:"id"`
	ClientID   string   `json:"client_id"`
	Host       string   `json:"host"`
	Partitions []uint32 `json:"partitions"`
}

type kafkaLagView struct {
	lagView
	Member *string `json:"member_id"`
	// Committed is nil if there is none. It is below the next offset if unread messages have been deleted.
	Committed *uint64 `json:"committed_offset"`
}

// showKafkaGroup prints a Kafka group. The members are omitted unless the user may use the group.
func showKafkaGroup(inv *core.Invocation, conn *client.Client, t core.TopicArgs, r *core.Reader) error {
	g, err := conn.KafkaGroup(inv.Ctx, t.Stream.Name(), t.Topic.Name(), r.Name)
	if errors.Is(err, wire.ErrUnauthorized) {
		g = new(wire.KafkaGroup)
	} else if err != nil {
		return core.Failed(err, "get the members of Kafka group %s", r.Name)
	}
	v := KafkaGroupView{readerView: viewReader(r), State: g.State, Group: []kafkaMemberView{}}
	owners := map[uint32]string{}
	var members, partitions [][]string
	for _, m := range g.Members {
		for _, p := range m.Partitions {
			owners[p] = m.ID
		}
		v.Group = append(v.Group, kafkaMemberView{m.ID, m.ClientID, m.Host, append([]uint32{}, m.Partitions...)})
		members = append(members, []string{m.ID, m.ClientID, m.Host, fmt.Sprint(m.Partitions)})
	}
	for _, l := range r.Lags {
		lag, member := kafkaLagView{lagView: viewLag(l)}, "-"
		if owner, ok := owners[l.PartitionID]; ok {
			lag.Member, member = &owner, owner
		}
		row, committed := lagRow(l, member), "-"
		if l.Stored {
			lag.Committed, committed = &l.Offset, strconv.FormatUint(l.Offset, 10)
		}
		if l.Stored && l.Offset < l.Next {
			committed += fmt.Sprintf(" (log starts at %d)", l.Next)
		}
		if inv.Out.Terse {
			row = slices.Insert(row, 2, committed)
		}
		v.Partitions, partitions = append(v.Partitions, lag), append(partitions, row)
	}
	header := lagHeader()
	if inv.Out.Terse {
		header = slices.Insert(header, 2, "Committed offset")
	}
	total, lagTime := v.lagCells()
	if !v.LagUnknown {
		total = render.Plural(v.Messages, "message")
	}
	inv.Out.Details("Property", "Value", [][]string{
		{"Kind", v.Kind},
		{"Name", v.Name},
		{"State", v.State},
		{"Members count", strconv.FormatUint(uint64(v.Members), 10)},
		{"Lag", total},
		{"Lag time", lagTime},
		{"Members", output.Nested([]string{"Member id", "Client id", "Host", "Partitions"}, members)},
		{"Partitions", output.Nested(header, partitions)},
	}, v)
	return nil
}

// positionAsKafka replaces positions by those that Kafka's tools would choose: the log start rather than 0, and by the timestamps of
// the records rather than by their append time. Over HTTP the server cannot tell, and the positions stay.
func (c *consumerResetCmd) positionAsKafka(inv *core.Invocation, conn *client.Client, positions []render.NextView) error {
	seek := wire.SeekKafkaGroup{Name: c.Consumer.Typed, DryRun: true, To: wire.SeekStart, Topics: make([]wire.KafkaPartitions, 1)}
	if c.Time != nil {
		seek.To, seek.Value = wire.SeekTime, int64(*c.Time)
	}
	for _, p := range positions {
		seek.Topics[0].Partitions = append(seek.Topics[0].Partitions, p.Partition)
	}
	var plan *wire.KafkaGroupChange
	var err error
	if seek.Topics[0].Topic, err = lookup.KafkaNameOf(inv, conn, c.TopicArgs); err == nil {
		plan, err = conn.SeekKafkaGroup(inv.Ctx, seek)
	}
	switch {
	case core.NoExtension(err):
		return nil
	case err != nil:
		return kafkaGroupFailed(err, "reset", seek.Name)
	}
	for i, o := range plan.Offsets[:min(len(plan.Offsets), len(positions))] {
		positions[i] = render.NextView{Partition: o.PartitionID, Next: uint64(o.Offset)}
	}
	return nil
}

// setKafkaPositions commits the positions of a Kafka group, all or none.
func setKafkaPositions(ctx context.Context, conn *client.Client, t core.TopicArgs, group string, positions []render.NextView) error {
	var offsets []wire.KafkaOffset
	for _, p := range positions {
		offsets = append(offsets, wire.KafkaOffset{PartitionID: p.Partition, Next: p.Next})
	}
	return kafkaGroupError(conn.SetKafkaOffsets(ctx, t.Stream.Name(), t.Topic.Name(), group, offsets), "set the offsets of", group, t)
}

func kafkaGroupError(err error, action, group string, t core.TopicArgs) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned):
		return fmt.Errorf("the Kafka group %s has active members: stop them first; \"whippet group describe\" shows them", group)
	case errors.Is(err, wire.ErrConsumerGroupNameNotFound):
		return fmt.Errorf("%s has no Kafka group %s", t, group)
	}
	return core.Failed(err, "%s Kafka group %s on %s", action, group, t)
}
