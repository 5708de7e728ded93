package core

import (
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// An argument of digits may be an id or a name. Unless --by says which, the server is asked for both: the argument means the object that
// matches, and is refused if two objects do.

// finder returns the id of the object that an identifier denotes.
type finder func(wire.Identifier) (uint32, error)

// resolve decides whether an argument of digits is an id or a name. kind names the object in errors.
func (inv *Invocation) resolve(arg *Ident, kind string, find finder) error {
	id, numeric := arg.Number()
	if !numeric || arg.Typed == "" || inv.Globals.By == "id" {
		return nil
	}
	name := wire.Name(arg.Typed)
	if inv.Globals.By == "name" {
		arg.Identifier = name
		return nil
	}
	named, nameErr := find(name)
	if errors.Is(nameErr, client.ErrNotFound) || nameErr == nil && named == id {
		return nil
	}
	if nameErr != nil && !Concealed(nameErr) {
		return Failed(nameErr, "look up %s %s", kind, arg.Typed)
	}
	switch _, err := find(arg.Identifier); {
	case errors.Is(err, client.ErrNotFound):
		arg.Identifier = name
	case err != nil && !Concealed(err):
		return Failed(err, "look up %s %s", kind, arg.Typed)
	case nameErr == nil:
		return BadUsage("%s %s is ambiguous: one has the ID %d, and another is named %q (its ID is %d). Choose with --by id or --by name",
			kind, arg.Typed, id, arg.Typed, named)
	}
	return nil
}

// Concealed reports whether a lookup failed because the user may not know the answer, or the server has no command for it.
func Concealed(err error) bool { return errors.Is(err, wire.ErrUnauthorized) || NoExtension(err) }

// resolveArgs resolves the arguments of a command, each within the objects that contain it.
func (inv *Invocation) resolveArgs(conn *client.Client, node *kong.Node) error {
	if user := IdentOf(node, "user"); user != nil {
		return inv.resolve(user, "user", func(id wire.Identifier) (uint32, error) {
			u, err := conn.User(inv.Ctx, ClientName(id))
			if err != nil {
				return 0, err
			}
			return u.ID, nil
		})
	}
	stream, topic := IdentOf(node, "stream"), IdentOf(node, "topic")
	resolve := inv.ResolveTopic
	if inv.ByKafkaName {
		resolve = inv.resolveKafkaName
	}
	if err := resolve(conn, stream, topic); err != nil || topic == nil {
		return err
	}
	in := TopicArgs{StreamArg{*stream}, *topic}
	if group := IdentOf(node, "group"); group != nil {
		return inv.ResolveConsumer(conn, in, group, wire.ConsumerGroup)
	}
	if consumer := IdentOf(node, "consumer"); consumer != nil {
		return inv.ResolveConsumer(conn, in, consumer, ConsumerKinds[fmt.Sprint(FlagNamed(node, "kind").Target.Interface())])
	}
	return nil
}

// ResolveTopic resolves a stream and a topic of it. The topic, or both, may be nil.
func (inv *Invocation) ResolveTopic(conn *client.Client, stream, topic *Ident) error {
	if stream == nil {
		return nil
	}
	err := inv.resolve(stream, "stream", func(id wire.Identifier) (uint32, error) {
		s, err := conn.Stream(inv.Ctx, ClientName(id))
		if err != nil {
			return 0, err
		}
		return s.ID, nil
	})
	if err != nil || topic == nil {
		return err
	}
	return inv.resolve(topic, "topic", func(id wire.Identifier) (uint32, error) {
		t, err := conn.Topic(inv.Ctx, stream.Name(), ClientName(id))
		if err != nil {
			return 0, err
		}
		return t.ID, nil
	})
}

// ResolveConsumer resolves a single consumer or a group; kind 0 stands for either. A single consumer exists if it has stored an offset.
func (inv *Invocation) ResolveConsumer(conn *client.Client, in TopicArgs, arg *Ident, kind wire.ConsumerKind) error {
	if kind == wire.ConsumerGroup {
		return inv.resolve(arg, "consumer group", func(id wire.Identifier) (uint32, error) {
			g, err := conn.ConsumerGroup(inv.Ctx, in.Stream.Name(), in.Topic.Name(), ClientName(id))
			if err != nil {
				return 0, err
			}
			return g.ID, nil
		})
	}
	if kind == wire.ConsumerKafkaGroup { // which has no id
		arg.Identifier = wire.Name(arg.Typed)
		return nil
	}
	if kind == wire.ConsumerExternalGroup {
		return inv.resolve(arg, "external group", func(id wire.Identifier) (uint32, error) {
			lags, err := conn.ExternalGroupLags(inv.Ctx, in.Stream.Name(), in.Topic.Name())
			key, _ := wire.Consumer{Kind: kind, ID: id}.OffsetKey()
			if err == nil && !slices.ContainsFunc(lags, func(l wire.Lag) bool { return l.ID == key }) {
				err = client.ErrNotFound
			}
			return key, err
		})
	}
	return inv.resolve(arg, "consumer", func(id wire.Identifier) (uint32, error) {
		all, err := Readers(inv.Ctx, conn, in)
		if err != nil {
			return 0, err
		}
		i := slices.IndexFunc(all, func(r Reader) bool { return (kind == 0 || r.Kind == kind) && r.Is(id) })
		if i < 0 {
			return 0, client.ErrNotFound
		}
		return all[i].NumericID, nil
	})
}
