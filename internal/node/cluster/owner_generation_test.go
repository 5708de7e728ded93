package cluster

import (
	"errors"
	"testing"
)

func TestOwnerGenerationTravelsWithARequest(t *testing.T) {
	if plain := (&Request{}).header(); len(plain) != 74 || plain[4] != 1 {
		t.Errorf("a request without one must stay readable for older nodes: %x", plain)
	}
	b := append((&Request{OwnerGeneration: 7}).header(), "body"...)
	var got Request
	if err := got.decode(b); err != nil || got.OwnerGeneration != 7 || string(got.Body) != "body" {
		t.Errorf("got %+v, %v", got, err)
	}
	if err := got.decode(b[:74+7]); !errors.Is(err, errMalformed) {
		t.Errorf("a truncated owner generation: %v", err)
	}
}
