package apijson

import "github.com/whippetmq/whippet/wire"

// Pin is the pin of an object.
type Pin struct {
	Pin string `json:"pin"`
}

// PinOf converts a reply.
func PinOf(p *wire.Pins) Pin { return Pin{p.Text()} }
