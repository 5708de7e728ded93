package core

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// Reader is a consumer or a group, and how far it is in the partitions.
type Reader struct {
	wire.Consumer
	NumericID uint32
	Name      string // "" = it has a number only
	Members   uint32
	Lags      []wire.Lag
}

// Behind is the reader's lag in all partitions: their messages, and the time of the one that waits longest.
func (r *Reader) Behind() (messages, waiting uint64) {
	for i := range r.Lags {
		if r.Lags[i].Left {
			continue
		}
		messages += r.Lags[i].Messages()
		waiting = max(waiting, r.Lags[i].Waiting)
	}
	return messages, waiting
}

// Readers of a topic: its groups, then the single consumers.
func Readers(ctx context.Context, conn *client.Client, t TopicArgs) ([]Reader, error) {
	groups, err := conn.ConsumerGroups(ctx, t.Stream.Name(), t.Topic.Name())
	if err != nil {
		return nil, err
	}
	list, err := conn.Lags(ctx, t.Stream.Name(), t.Topic.Name())
	if err != nil {
		return nil, err
	}
	lags := map[wire.Consumer][]wire.Lag{}
	for _, l := range list {
		who := wire.Consumer{Kind: l.Kind, ID: wire.ID(l.ID)}
		lags[who] = append(lags[who], l)
	}
	var all, single []Reader
	for _, g := range groups {
		who := wire.GroupConsumer(wire.ID(g.ID))
		all = append(all, Reader{Consumer: who, NumericID: g.ID, Name: g.Name, Members: g.MembersCount, Lags: lags[who]})
	}
	for who, of := range lags {
		if id, _ := who.ID.Number(); who.Kind == wire.ConsumerSingle {
			single = append(single, Reader{Consumer: who, NumericID: id, Name: of[0].Name, Lags: of})
		}
	}
	slices.SortFunc(single, func(a, b Reader) int { return cmp.Compare(a.NumericID, b.NumericID) })
	return append(all, single...), nil
}

// ExternalReaders returns the external groups that have an offset in a topic.
func ExternalReaders(ctx context.Context, conn *client.Client, t TopicArgs) (all []Reader, _ error) {
	list, err := conn.ExternalGroupLags(ctx, t.Stream.Name(), t.Topic.Name())
	lags := map[uint32][]wire.Lag{}
	for _, l := range list {
		lags[l.ID] = append(lags[l.ID], l)
	}
	for _, id := range slices.Sorted(maps.Keys(lags)) {
		who := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.ID(id)}
		all = append(all, Reader{Consumer: who, NumericID: id, Name: lags[id][0].Name, Lags: lags[id]})
	}
	return all, err
}

// KafkaReaders returns the Kafka groups that have a committed offset or an assignment in a topic.
func KafkaReaders(ctx context.Context, conn *client.Client, t TopicArgs) (all []Reader, _ error) {
	list, err := conn.KafkaGroupLags(ctx, t.Stream.Name(), t.Topic.Name())
	lags := map[string][]wire.Lag{}
	for _, l := range list {
		lags[l.Name] = append(lags[l.Name], l)
	}
	for _, name := range slices.Sorted(maps.Keys(lags)) {
		of := lags[name]
		all = append(all, Reader{Consumer: wire.Consumer{Kind: wire.ConsumerKafkaGroup}, Name: name, Members: of[0].Members, Lags: of})
	}
	return all, err
}

// ConsumerKinds are the values of --kind.
var ConsumerKinds = map[string]wire.ConsumerKind{
	"consumer": wire.ConsumerSingle, "c": wire.ConsumerSingle, "consumer-group": wire.ConsumerGroup, "cg": wire.ConsumerGroup,
	"external-group": wire.ConsumerExternalGroup, "eg": wire.ConsumerExternalGroup,
	"kafka-group": wire.ConsumerKafkaGroup, "kg": wire.ConsumerKafkaGroup,
}

// Is reports whether the reader goes by a name or number.
func (r *Reader) Is(id wire.Identifier) bool {
	if r.Kind == wire.ConsumerGroup {
		name, named := id.Text()
		return r.ID == id || named && r.Name == name
	}
	key, _ := wire.SingleConsumer(id).OffsetKey()
	return r.NumericID == key
}

// Identity refers to the reader by its name if it has one, since a number may have passed to another before the pin.
func (r *Reader) Identity() (wire.Consumer, Ident) {
	id := Ident{Identifier: r.ID, Typed: fmt.Sprint(r.NumericID)}
	if r.Name != "" {
		id = Named(r.Name)
	}
	return wire.Consumer{Kind: r.Kind, ID: id.Identifier}, id
}
