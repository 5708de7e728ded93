package core

import (
	"errors"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// A command that asks a question or looks something up pins its objects first. The server then refuses its requests if one of the names
// or ids has passed to another object.

// readsBeforeChange reports whether a command derives its change from an earlier reply, even if it asks no question.
// The field of such a command has the tag pins:"".
func readsBeforeChange(command *kong.Node) bool { return command.Tag.Has("pins") }

// argumentObjects returns the objects that the arguments of a command name.
func argumentObjects(command *kong.Node) (objects []wire.Object) {
	kinds := map[string]wire.ObjectKind{
		"topic": wire.ObjectKafkaTopic, "group": wire.ObjectConsumerGroup, "consumer": wire.ObjectConsumerGroup, "queue": wire.ObjectQueue,
		"user": wire.ObjectUser, "mirror": wire.ObjectMirror, "node": wire.ObjectNode,
	}
	var o wire.Object // each argument lies within the previous ones
	for _, p := range command.Positional {
		id, kind := IdentOf(command, p.Name), kinds[p.Name]
		switch name, _ := p.Target.Interface().(string); {
		case id != nil && id.Typed == "": // omitted
			continue
		case id != nil && p.Name == "stream":
			o.Kind, o.Stream = wire.ObjectStream, id.Identifier
		case id != nil && p.Name == "topic":
			o.Kind, o.Topic, objects = wire.ObjectTopic, id.Identifier, nil // the topic's pin covers its stream
		case id != nil && kind != "":
			o.Kind, o.Name = kind, id.Identifier
		case name != "" && kind != "":
			o.Kind, o.Name = kind, wire.Name(name)
		default:
			continue
		}
		objects = append(objects, o)
	}
	return objects
}

// PinArguments pins the objects of the command's arguments, which connect must have resolved if they include a stream or a user.
func (inv *Invocation) PinArguments() error { return inv.Pin(argumentObjects(inv.command)...) }

// Pin makes the command's further requests conditional on the objects. It skips those for which the server issues no pin: the command
// itself reports what is missing.
func (inv *Invocation) Pin(objects ...wire.Object) error {
	if inv.pinned == nil {
		inv.Unpinned, inv.pinned = inv.Ctx, map[wire.Object]bool{}
	}
	for _, o := range objects {
		if inv.pinned[o] || wire.Validate(&wire.GetPin{Object: o}) != nil {
			continue
		}
		conn, err := inv.Connect()
		if err != nil {
			return err
		}
		if inv.Ctx, err = conn.Pin(inv.Ctx, o); err != nil && !errors.Is(err, client.ErrNotFound) && !Concealed(err) {
			return Failed(err, "look up the %s", o.Kind)
		}
		inv.pinned[o] = true
	}
	return nil
}

// Unpin is for a command that continues after it has renamed or removed its object.
func (inv *Invocation) Unpin() {
	if inv.pinned != nil {
		inv.Ctx, inv.pinned = inv.Unpinned, nil
	}
}
