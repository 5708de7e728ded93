package iggyimport

import (
	"reflect"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/wire"
)

func TestPlanOffsets(t *testing.T) {
	const none = 4711
	for _, c := range []struct {
		name                      string
		end, source, target, want uint64
	}{
		{"new", 10, 0, none, 0},
		{"behind on the target", 10, 5, 4, 5},
		{"equal", 10, 5, 5, none},
		{"ahead on the target", 10, 5, 6, none},
		{"before the first on the target", 10, 0, wire.OffsetBeforeFirst, 0},
		{"beyond the end", 10, 12, none, 9},
		{"all messages lost", 0, 12, none, wire.OffsetBeforeFirst},
	} {
		state := consumerState{groups: map[string]wire.Group{"billing": {ID: 3}}}
		if c.target != none {
			state.offsets = map[offsetKey]uint64{{0, wire.ConsumerGroup, 3}: c.target}
		}
		var want []wire.RestoredOffset
		if c.want != none {
			want = []wire.RestoredOffset{{Kind: wire.ConsumerGroup, ID: 3, Offset: c.want}}
		}
		p := &partition{topic: new(topic), end: c.end, offsets: []offset{{billing, c.source}}}
		if got := must(planOffsets(p, state, new(notes))); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", c.name, got, want)
		}
	}
}

func TestOptionsOf(t *testing.T) {
	o := optionsOf(&wire.Topic{
		MessageExpiry: 5e6,
		Options:       wire.Options{{Key: "enforce_fsync", Value: wire.BoolValue(true)}, {Key: "future", Value: wire.BoolValue(true)}},
		Derived: wire.Options{
			{Key: "segment_size", Value: wire.Uint64Value(2 << 20)}, {Key: "replication_factor", Value: wire.Uint32Value(1)},
		},
	})
	want := wire.DefaultTopicOptions()
	want.MessageExpiry, want.Durability, want.SegmentSize = 5e6, wire.DurabilityPersisted, 2<<20
	if got := wire.TopicOptionsOf(o.explicit, o.derived); got != want || len(o.unsupported) != 1 || o.unsupported[0].Key != "future" {
		t.Errorf("got %+v without %v", got, o.unsupported)
	}
	if _, set := append(o.explicit, o.derived...).Get("replication_factor"); set {
		t.Error("a single node's default replication factor was copied")
	}
}

func TestCutBatchKeepsOpaqueMessages(t *testing.T) {
	polled := wire.Batch(must(wire.BuildBatch(nil, []wire.Message{
		{Payload: []byte("a"), OriginTimestamp: 10},
		{Payload: []byte("b"), OriginTimestamp: 15, HeadersBytes: []byte("encrypted"), Opaque: true},
	})))
	polled.Stamp(3, 100, 20)
	polled.Reserved()[0] = 1 // an idempotent producer of protocol 0.12
	second, _ := polled.Range(101, 1, 0)
	clear(polled[second.Start+8:][:16]) // its id
	w := recordWriter{partition: 3, next: 101}
	check(w.appendRange(polled, second))
	b, rest, err := wire.ParseBatch(w.records)
	if err != nil || len(rest) > 0 || b.Verify() != nil || b.BaseOffset() != 101 || b.Count() != 1 {
		t.Fatalf("invalid batch (%v): %x", err, w.records)
	}
	want := fingerprint{offset: 101, appended: 20, produced: 15, payload: xxh3.HashString("b"), headers: xxh3.HashString("encrypted")}
	for m := range b.Messages() {
		if fingerprintOf(m) != want || *w.last != want {
			t.Errorf("got %+v", m)
		}
	}
}

func TestParseSupplement(t *testing.T) {
	got := must(ParseSupplement([]byte("consumers = ['7', 7, 7]\r\nexternal_groups = ['x']\n[users.'a.b']\npassword = ' p'\ntokens.ci = 't'")))
	want := Supplement{
		Consumers: []wire.Consumer{wire.SingleConsumer(wire.Name("7")), wire.SingleConsumer(wire.ID(7))},
		Users:     map[string]Secrets{"a.b": {Password: " p", Tokens: map[string]string{"ci": "t"}}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	for document, want := range map[string]string{
		"":                                 "lists nothing",
		"consumers = [-1]":                 "32-bit ID",
		"consumers = ['']":                 "1 to 255 bytes",
		"[users.a]":                        "needs a password",
		"[users.a]\npassword = hunter2":    "line 2",
		"[users.a]\npasword = 'hunter2'":   "line 2: unknown key",
		"[users.a]\nconsumers = ['audit']": "line 2: unknown key",
		"[users]\na = 'hunter2'":           "line 2",
	} {
		_, err := ParseSupplement([]byte(document))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", document, err, want)
		}
	}
}
