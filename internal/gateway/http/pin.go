package http

import (
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// takePins moves the pins and force from the query to the call. They are not in a header, which the CORS settings of other nodes would have
// to allow.
func (c *call) takePins() {
	var all []byte
	switch force := c.values.Get("force"); force {
	case "true":
		all = []byte(wire.Force)
	case "", "false":
	default:
		c.badRequest("force must be true or false, got %.100q", force)
	}
	for _, text := range c.values["pin"] {
		pin, err := wire.ParsePins(text)
		if err != nil || pin == "" {
			c.badRequest("pin must be a value that the server has returned, got %.100q", text)
		}
		all = append(all, pin...)
	}
	c.pins = wire.Pins(all)
	c.values.Del("pin")
	c.values.Del("force")
}

// onBroker has f call the broker with the user and the pins of the request.
func (c *call) onBroker(f func(*broker.Conn) error) error {
	return c.client.as(c.who, func(b *broker.Conn) error { return b.Pinned(c.pins, func() error { return f(b) }) })
}

var getPin = read(func(c *call) *wire.GetPin {
	c.refuseUnknown("kind", "stream", "stream_id", "topic", "topic_id", "name", "id", "consistency")
	return &wire.GetPin{Object: wire.Object{
		Kind:   wire.ObjectKind(c.required("kind")),
		Stream: c.nameOrID("stream", "stream_id"), Topic: c.nameOrID("topic", "topic_id"), Name: c.nameOrID("name", "id"),
	}}
}, apijson.PinOf)

// nameOrID reads an identifier from one of two parameters.
func (c *call) nameOrID(name, id string) wire.Identifier {
	if !c.values.Has(name) {
		return wire.ID(uint32(c.query(id, 32, 0)))
	}
	if c.values.Has(id) || wire.ValidateName(c.values.Get(name)) != nil {
		c.badRequest("%s must have 1 to 255 bytes, and excludes %s", name, id)
	}
	return wire.Name(c.values.Get(name))
}

// listedPins returns the source of the pins in a list, which has them only on request. It is called before the list is read.
func (c *call) listedPins() func(wire.Object) wire.Pins {
	if c.values.Get("include") != "pin" {
		return func(wire.Object) wire.Pins { return "" }
	}
	return c.g.cfg.Broker.PinIssuer()
}

func listUsers(c *call) error {
	pin := c.listedPins()
	return readList(func(*call) *wire.GetUsers { return &wire.GetUsers{} }, func(reply *wire.Users) apijson.Users {
		users := apijson.UsersOf(reply)
		for i, u := range users {
			users[i].Pin = pin(wire.Object{Kind: wire.ObjectUser, Name: wire.ID(u.ID)}).Text()
		}
		return users
	})(c)
}
