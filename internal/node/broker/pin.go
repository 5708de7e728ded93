package broker

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Pinned makes the requests of f conditional on pins. Polls ignore them.
//
// It does not refuse a stale pin itself: a repeated deletion has ended its own pin, and must still get the result of its first attempt.
func (c *Conn) Pinned(pins wire.Pins, f func() error) error {
	if len(pins) > wire.MaxPinsSize {
		return wire.ErrInvalidCommand
	}
	if c.b.cfg.Metadata.Catalog().CheckPins(pins) != nil { // they may come from a node that is ahead of this one
		if !c.syncForPins() {
			return wire.ErrTransientNotAccepted
		}
		if !c.b.cfg.Metadata.Catalog().Supports(metadata.PinnedRequests) {
			return wire.ErrStalePin // this cluster has issued none, and older nodes must not receive any
		}
	}
	c.pins = pins
	defer func() { c.pins = "" }()
	return f()
}

func (c *Conn) syncForPins() bool {
	ctx, cancel := context.WithTimeout(c.ctx, store.SyncWait)
	defer cancel()
	return c.b.cfg.Store.SyncMetadata(ctx)
}

// withPins returns the binding for a request that may outlive the call of Pinned.
func (b *binding) withPins(pins wire.Pins) *binding {
	if pins == "" {
		return b
	}
	pinned := *b
	pinned.pins = pins
	return &pinned
}

// PinIssuer returns a function that pins objects as they are now, without authorization. A gateway calls it before it reads the objects, so
// that no pin is newer than what the client sees. An object that is created in between gets a pin that never holds.
func (b *Broker) PinIssuer() func(wire.Object) wire.Pins {
	cat := b.cfg.Metadata.Catalog()
	return func(o wire.Object) wire.Pins {
		if pin := cat.Pin(0, o); pin != "" || !cat.Supports(metadata.PinnedRequests) {
			return pin
		}
		return "\x00"
	}
}

// getPin answers 9090.
func getPin(c *Conn, bound *binding, q *wire.GetPin) (wire.Reply, error) {
	pin, err := c.caller(bound.user).pin(q.Object)
	if err == nil && pin == "" { // the client will continue without a pin, so this node must not lag
		if !c.syncForPins() {
			return nil, wire.ErrTransientNotAccepted
		}
		pin, err = c.caller(bound.user).pin(q.Object)
	}
	if pin == "" {
		return nil, err
	}
	return &pin, nil
}

// pin returns "" for an object that does not exist, or that the user may not see.
func (a caller) pin(o wire.Object) (wire.Pins, error) {
	var visible bool
	s, t := a.cat.Topic(o.Stream, o.Topic)
	if o.Kind == wire.ObjectKafkaTopic {
		t = a.cat.KafkaTopic(o.Name.String())
	}
	switch seesTopic := t != nil && a.mayTopic(metadata.ActionRoute, t); o.Kind {
	case wire.ObjectStream:
		visible = s != nil && a.may(metadata.Action{Rule: metadata.RuleReadTopics}, metadata.StreamResource(s))
	case wire.ObjectTopic, wire.ObjectKafkaTopic:
		visible = seesTopic
	case wire.ObjectConsumerGroup:
		group := wire.Consumer{Kind: wire.ConsumerGroup, ID: o.Name}
		visible = seesTopic && a.may(metadata.ActionDescribeTopic, metadata.ConsumerResource(t, group))
	case wire.ObjectQueue:
		visible = seesTopic && a.cat.CheckQueue(a.c.subject(a.user), acl.Describe, o.Name.String(), t).Decision.Allowed()
	case wire.ObjectUser, wire.ObjectPermissions:
		visible = a.may(metadata.ActionReadUsers, metadata.ClusterResource())
	case wire.ObjectMirror, wire.ObjectNode:
		visible = a.may(metadata.ActionReadServers, metadata.ClusterResource())
	case wire.ObjectKafkaGroup:
		return a.pinKafkaGroup(o)
	case wire.ObjectToken:
		return a.cat.Pin(a.user, o), nil
	default:
		return "", wire.ErrInvalidCommand
	}
	if !visible {
		return "", nil
	}
	return a.cat.Pin(0, o), nil
}

func (a caller) pinKafkaGroup(o wire.Object) (pin wire.Pins, err error) {
	if a.cat.Supports(metadata.PinnedRequests) {
		err = a.c.b.AskCoordinator(a.c.ctx, a.c.subject(a.user), o.Name.String(), &wire.GetPin{Object: o}, &pin)
	}
	if errors.Is(err, wire.ErrUnauthorized) || errors.Is(err, wire.ErrConsumerGroupNameNotFound) {
		return "", nil
	}
	return pin, err
}
