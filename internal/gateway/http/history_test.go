package http

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/admin/activity"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// steadyCluster is one node that receives 50 messages between two samples.
type steadyCluster struct {
	lags     []activity.TopicLag
	visited  int
	received uint64
}

func (s *steadyCluster) SampleTraffic(context.Context) []wire.NodeActivity {
	s.received += 50
	return []wire.NodeActivity{reading(1, s.received)}
}

func (s *steadyCluster) SampleLag() ([]activity.TopicLag, int) { return s.lags, s.visited }

func reading(starts, received uint64) wire.NodeActivity {
	return wire.NodeActivity{
		NodeState: wire.NodeState{Reachable: true, StartCounter: starts},
		Figures: &wire.NodeFigures{
			ReceivedMessages: received, DeliveredMessages: 2 * received, Sends: []uint64{received / 2, received},
			ReceivedBytes: 3 * received, DeliveredBytes: 4 * received,
		},
	}
}

func asJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestHistoryIsBoundedAndSkipsCostlySamples(t *testing.T) {
	t.Parallel()
	for visited, wantLag := range map[int]int{100: 180, 4000: 60, 20_000: 18, 1_000_000: 18} {
		virtualtime.Test(t, func(t *testing.T) {
			h := &history{source: &steadyCluster{visited: visited}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour+time.Second)
			defer cancel()
			h.run(ctx)
			v := h.view(broker.Visibility{Servers: true, AllTopics: true})
			if len(v.Traffic) != 180 || len(v.Lag) != wantLag {
				t.Fatalf("%d visits: %d traffic and %d lag samples, want 180 and %d", visited, len(v.Traffic), len(v.Lag), wantLag)
			}
			const want = `{"age":896000000,"rates":{"received":10,"delivered":20,"sends":[25,50],"received_bytes":30,"delivered_bytes":40}}`
			if got := asJSON(t, v.Traffic[0]); got != want {
				t.Errorf("oldest sample: got %s, want %s", got, want)
			}
		})
	}
}

func TestRatesBetween(t *testing.T) {
	t.Parallel()
	type nodes = []wire.NodeActivity
	idle, busy := reading(1, 10), reading(1, 30)
	down, silent := wire.NodeActivity{}, wire.NodeActivity{NodeState: idle.NodeState}
	for name, c := range map[string]struct {
		before, after nodes
		want          string
	}{
		"all up": {nodes{idle, idle, idle}, nodes{busy, busy, idle},
			`{"received":20,"delivered":40,"sends":[20,40],"received_bytes":60,"delivered_bytes":80}`},
		"one down": {nodes{idle, idle, idle}, nodes{busy, idle, down},
			`{"received":10,"delivered":20,"sends":[10,20],"received_bytes":30,"delivered_bytes":40}`},
		"majority down": {nodes{idle, idle, idle}, nodes{idle, down, down}, "null"},
		"no response":   {nodes{idle, idle, idle}, nodes{busy, busy, silent}, "null"},
		"back online":   {nodes{idle, idle, down}, nodes{busy, busy, busy}, "null"},
		"restarted":     {nodes{idle}, nodes{reading(2, 30)}, "null"},
		"counter reset": {nodes{busy}, nodes{idle}, "null"},
		"node added":    {nodes{idle}, nodes{busy, busy}, "null"},
	} {
		if got := asJSON(t, ratesBetween(c.before, c.after, 2*time.Second)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestLagHistoryOfSomeTopics(t *testing.T) {
	t.Parallel()
	many := make([]activity.TopicLag, historyTopics+1)
	for i := range many {
		many[i] = activity.TopicLag{Topic: uint64(i), Messages: 1}
	}
	source := &steadyCluster{}
	h := &history{source: source}
	for _, source.lags = range [][]activity.TopicLag{
		{{Topic: 1, Messages: 3}, {Topic: 2, Messages: 4}}, {{Topic: 1, Messages: 3}, {Topic: 2, Unknown: true}}, many, nil,
	} {
		h.sampleLag()
	}
	for want, may := range map[string]broker.Visibility{
		"[7,null,129,0]":  {AllTopics: true},
		"[3,3,null,0]":    {Topics: map[uint64]bool{1: true}},
		"[4,null,null,0]": {Topics: map[uint64]bool{2: true}},
		"[]":              {Servers: true},
	} {
		if got := asJSON(t, each(h.view(may).Lag, func(v *lagView) *uint64 { return v.Messages })); got != want {
			t.Errorf("%+v: got %s, want %s", may, got, want)
		}
	}
}
