package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// kafkaGroupView is a Kafka group on one topic.
type kafkaGroupView struct {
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
}

// showKafkaGroup prints a Kafka group. The members are omitted unless the user may use the group.
func showKafkaGroup(inv *invocation, conn *client.Client, t topicArgs, r *reader) error {
	g, err := conn.KafkaGroup(inv.ctx, t.Stream.name(), t.Topic.name(), r.name)
	if errors.Is(err, wire.ErrUnauthorized) {
		g = new(wire.KafkaGroup)
	} else if err != nil {
		return failed(err, "get the members of Kafka group %s", r.name)
	}
	v := kafkaGroupView{readerView: viewReader(r), State: g.State, Group: []kafkaMemberView{}}
	owners := map[uint32]string{}
	var members, partitions [][]string
	for _, m := range g.Members {
		for _, p := range m.Partitions {
			owners[p] = m.ID
		}
		v.Group = append(v.Group, kafkaMemberView{m.ID, m.ClientID, m.Host, append([]uint32{}, m.Partitions...)})
		members = append(members, []string{m.ID, m.ClientID, m.Host, fmt.Sprint(m.Partitions)})
	}
	for _, l := range r.lags {
		lag, member := kafkaLagView{lagView: viewLag(l)}, "-"
		if owner, ok := owners[l.PartitionID]; ok {
			lag.Member, member = &owner, owner
		}
		v.Partitions, partitions = append(v.Partitions, lag), append(partitions, lagRow(l, member))
	}
	inv.out.Details("Property", "Value", [][]string{
		{"Kind", v.Kind},
		{"Name", v.Name},
		{"State", v.State},
		{"Members count", strconv.FormatUint(uint64(v.Members), 10)},
		{"Lag", plural(v.Messages, "message")},
		{"Lag time", waited(v.waiting)},
		{"Members", output.Nested([]string{"Member id", "Client id", "Host", "Partitions"}, members)},
		{"Partitions", output.Nested(lagHeader(), partitions)},
	}, v)
	return nil
}

// setKafkaPositions commits the positions of a Kafka group, all or none.
func setKafkaPositions(ctx context.Context, conn *client.Client, t topicArgs, group string, positions []nextView) error {
	var offsets []wire.KafkaOffset
	for _, p := range positions {
		offsets = append(offsets, wire.KafkaOffset{PartitionID: p.Partition, Next: p.Next})
	}
	return kafkaGroupError(conn.SetKafkaOffsets(ctx, t.Stream.name(), t.Topic.name(), group, offsets), "set the offsets of", group, t)
}

func kafkaGroupError(err error, action, group string, t topicArgs) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned):
		return fmt.Errorf("the Kafka group %s has active members: stop them first; \"whippet consumer get --kind kafka-group\" shows them", group)
	case errors.Is(err, wire.ErrConsumerGroupNameNotFound):
		return fmt.Errorf("%s has no Kafka group %s", t, group)
	}
	return failed(err, "%s Kafka group %s on %s", action, group, t)
}
