package cli

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestReplayDropsTheHeadersOfAQueue(t *testing.T) {
	v := wire.StringValue("x")
	got := withoutDeadLetterHeaders(wire.Headers{wire.Header("__dlq.errors.group", v), wire.Header("own", v), wire.Header(deadLetterError, v)})
	if len(got) != 1 || string(got[0].Key.Data) != "own" {
		t.Fatal(got)
	}
}
