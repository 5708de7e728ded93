package simulation

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func TestViewOfAnEarlierProcessDoesNotMakeANodeReady(t *testing.T) {
	n := &node{name: "n1", process: &process{began: 10 * time.Second}}
	conditions := map[string]string{"n1": wire.NodeReady}
	if n.readyIn(&view{at: 7 * time.Second, conditions: conditions}) {
		t.Error("ready in a view from before the start")
	}
	if !n.readyIn(&view{at: 11 * time.Second, conditions: conditions}) {
		t.Error("not ready in a view from after the start")
	}
}
