package queue

import (
	"testing"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/wire"
)

// Nodes of the previous release use these layouts.
func TestQueueProgressKeepsItsFormat(t *testing.T) {
	request := route.Encode(progressQuery.Request, 7)
	if string(request) != "\x07\x00\x00\x00\x00\x00\x00\x00\x01" {
		t.Errorf("the request is %x", request)
	}
	p := wire.QueuePartition{Start: 1, QueueCounts: wire.QueueCounts{DeadLettered: 2, Skipped: 4, Trimmed: 3}, Problem: "stuck"}
	reply := route.Encode(progressQuery.Reply, p)
	got, _ := route.Decode(progressQuery.Reply, reply)
	if got != p || reply[65] != 2 || reply[73] != 4 || reply[81] != 3 || string(reply[89:]) != "stuck" {
		t.Errorf("got %+v from %x", got, reply)
	}
}
