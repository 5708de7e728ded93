package client

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

type pinsKey struct{}

// Pin returns a context under which administrative commands and offset writes fail with [wire.ErrStalePin] once the object is deleted,
// or its name or id refers to another one. Call it before reading what a later change depends on, and refer to the object as that change
// does. The pins of ctx are kept. Do not use the context for producers or consumers.
//
// The error is [ErrNotFound] if the object does not exist, or if the user may not see it. After an error the context is ctx.
// Whippet servers only.
func (c *Client) Pin(ctx context.Context, object wire.Object) (context.Context, error) {
	pin, err := find(context.WithValue(ctx, pinsKey{}, nil), c, &wire.GetPin{Object: object}, new(wire.Pins))
	if err != nil {
		return ctx, err
	}
	return context.WithValue(ctx, pinsKey{}, pin.Append(slices.Clip(pinsOf(ctx)))), nil
}

func pinsOf(ctx context.Context) []byte {
	pins, _ := ctx.Value(pinsKey{}).([]byte)
	return pins
}
