package v012

import (
	"bytes"
	"encoding/hex"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/wire"
)

// golden returns the vectors whose names start with prefix, by the rest of their names.
func golden(t testing.TB, prefix string) map[string][]byte {
	t.Helper()
	text, err := os.ReadFile("testdata/golden.txt")
	if err != nil {
		t.Fatal(err)
	}
	vectors := map[string][]byte{}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok && line[0] != '#' {
			name, digits, _ := strings.Cut(rest, " ")
			vectors[name] = unhex(t, digits)
		}
	}
	if len(vectors) == 0 {
		t.Fatalf("no vectors named %s", prefix)
	}
	return vectors
}

func unhex(t testing.TB, digits string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(digits), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func checkBytes(t *testing.T, what string, got, want []byte) {
	t.Helper()
	if !bytes.Equal(got, want) {
		t.Errorf("%s:\n got %x\nwant %x", what, got, want)
	}
}

func TestDecodeDeferredPoll(t *testing.T) {
	body := golden(t, "poll/")["group_next_with_commit"]
	want := command.DeferredPoll{
		PollMessages: wire.PollMessages{
			Consumer: wire.GroupConsumer(wire.Name("orders-group")), Stream: wire.ID(1), Topic: wire.Name("orders"),
			Partition: wire.SomePartition(2), Strategy: wire.FromNext(), Count: 100, AutoCommit: true,
		},
		Wait: command.Wait{MaxWait: 5 * time.Second, Timeout: 6 * time.Second, MinCount: 1, MaxBytes: 1<<20 - 40},
	}
	var q command.DeferredPoll
	if err := DecodeDeferredPoll(&q, body); err != nil || q != want {
		t.Fatalf("got %+v, %v", q, err)
	}
	if n := testalloc.PerRun(t, 10, func() { _ = DecodeDeferredPoll(&q, body) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	poll := string(body[:len(body)-24])
	for name, tail := range map[string]string{
		"no wait fields":         "",
		"a byte before them":     "00 404b4c0000000000 01000000 00001000 808d5b0000000000",
		"wait above ten minutes": "0146c32300000000 01000000 00001000 80098d2500000000",
		"min_count 0":            "404b4c0000000000 00000000 00001000 808d5b0000000000",
		"min_count above count":  "404b4c0000000000 65000000 00001000 808d5b0000000000",
		"max_bytes 343":          "404b4c0000000000 01000000 57010000 808d5b0000000000",
		"timeout 0":              "0000000000000000 01000000 00001000 0000000000000000",
		"timeout without margin": "404b4c0000000000 01000000 00001000 7f8d5b0000000000",
		"timeout that overflows": "404b4c0000000000 01000000 00001000 ffffffffffffffff",
	} {
		if err := DecodeDeferredPoll(&q, append([]byte(poll), unhex(t, tail)...)); wire.StatusOf(err) != wire.ErrInvalidCommand {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDecodeFetch(t *testing.T) {
	target := func(partition uint32, from wire.PollingStrategy) command.FetchTarget {
		return command.FetchTarget{Partition: partition, Strategy: from, MaxBytes: 1 << 19, Incarnation: 11, OwnerGeneration: 4}
	}
	want := &command.Fetch{
		Wait:     command.Wait{MaxWait: 5 * time.Second, Timeout: 6 * time.Second, MinCount: 1, MaxBytes: 1 << 20},
		Consumer: wire.GroupConsumer(wire.ID(9)), Stream: wire.ID(1), Topic: wire.ID(2), Count: 1000, AutoCommit: true,
		Targets: []command.FetchTarget{target(1, wire.FromNext()), target(2, wire.FromNext()), target(4, wire.FromOffset(7))},
	}
	if q, err := DecodeFetch(golden(t, "fetch/")["group_three_targets_with_commit"]); err != nil || !reflect.DeepEqual(q, want) {
		t.Errorf("got %+v, %v", q, err)
	}
	for name, body := range golden(t, "bad_fetch/") {
		if _, err := DecodeFetch(body); wire.StatusOf(err) != wire.ErrInvalidCommand {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAppendSections(t *testing.T) {
	want := golden(t, "sections/")
	read := command.Context{Incarnation: 11, OwnerGeneration: 4, MetadataPosition: 42}
	checkBytes(t, "none", AppendSections(nil, nil), want["no_sections"])
	checkBytes(t, "three", AppendSections(nil, []command.Section{
		{Partition: 1, Status: command.ErrNotPrimary},
		{Context: read, Partition: 2, CurrentOffset: 7, Count: 1, NextOffset: 7, Bytes: 308},
		{Partition: 4, Status: wire.ErrTransientNotAccepted},
	}), want["ok_section_beside_error_sections"])
}

func TestDecodeUpdateResource(t *testing.T) {
	bodies := golden(t, "update/")
	for name, want := range map[string]command.UpdateResource{
		"topic_rename_set_expiry_reset_max_topic_size": {
			Scope: wire.ScopeTopic, Stream: wire.ID(7), Topic: wire.Name("events"), Reset: []string{"max_topic_size"},
			Set: wire.Options{}.Set("message_expiry", wire.Uint64Value(86400000000)).Set("name", wire.StringValue("events-v3")),
		},
		"topic_reset_both_defaults": {
			Scope: wire.ScopeTopic, Stream: wire.ID(1), Topic: wire.ID(2), Reset: []string{"max_topic_size", "message_expiry"},
		},
		"stream_rename": {Scope: wire.ScopeStream, Stream: wire.ID(3), Set: wire.Options{}.Set("name", wire.StringValue("payments-v2"))},
		"user_username_and_status": {
			Scope: wire.ScopeUser, User: wire.ID(5),
			Set: wire.Options{}.Set("status", wire.StringValue("inactive")).Set("username", wire.StringValue("alice2")),
		},
	} {
		if q, err := DecodeUpdateResource(bodies[name]); err != nil || !reflect.DeepEqual(q, want) {
			t.Errorf("%s: %+v, %v", name, q, err)
		}
	}
	for name, body := range map[string]string{
		"nothing to do":  "02 010403000000 00",
		"unknown scope":  "04 010403000000 01 0161",
		"reset twice":    "02 010403000000 02 0161 0161",
		"set and reset":  "02 010403000000 01 0161 020100000061 020100000062",
		"an empty name":  "02 010403000000 01 00",
		"a missing name": "02 010403000000 02 0161",
	} {
		if _, err := DecodeUpdateResource(unhex(t, body)); wire.StatusOf(err) != wire.ErrInvalidCommand {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAppendResources(t *testing.T) {
	const created = 1710000000000000
	resolved, err := wire.ResolveTopicOptions(
		wire.Options{}.Set(wire.OptCompression, wire.StringValue("gzip")).Set(wire.OptMessageExpiry, wire.StringValue("7 days")),
		0, wire.DefaultTopicOptions())
	if err != nil {
		t.Fatal(err)
	}
	topic := wire.TopicDetails{Topic: wire.Topic{
		ID: 4, CreatedAt: created, SizeBytes: 2048, MessagesCount: 7, Name: "events",
		Options: resolved.Explicit, Derived: resolved.Derived.Set("partition_resize_policy", wire.StringValue("mutable")),
	}}
	empty := golden(t, "topic/")["topic_explicit_and_derived"]
	checkBytes(t, "topic", AppendTopicDetails(nil, Version2, &topic, nil), empty)
	checkBytes(t, "topics", AppendTopics(nil, []wire.Topic{topic.Topic}), append([]byte{1, 0, 0, 0}, empty...))

	topic.Partitions = []wire.Partition{{ID: 1, CreatedAt: 2, SegmentsCount: 3, CurrentOffset: 4, SizeBytes: 5, MessagesCount: 6}}
	at := []command.Placement{{Context: command.Context{Incarnation: 7, MetadataPosition: 8}, Members: []uint8{0, 1, 2}, InSync: []uint8{2}}}
	const entry = `01000000 0200000000000000 03000000 0400000000000000 0500000000000000 0600000000000000
		0700000000000000 0000000000000000 0800000000000000`
	checkBytes(t, "partition of 0.12.0", AppendTopicDetails(nil, Version0, &topic, at)[len(empty):], unhex(t, entry))
	checkBytes(t, "partition of 0.12.2", AppendTopicDetails(nil, Version2, &topic, at)[len(empty):], unhex(t, entry+"03000102 0102"))

	stream := wire.StreamDetails{Stream: wire.Stream{ID: 1, CreatedAt: created, SizeBytes: 4096, MessagesCount: 12, Name: "plain-stream"}}
	checkBytes(t, "stream", AppendStreamDetails(nil, &stream, wire.Options{}.Set("encryption_key_source", wire.StringValue("none"))),
		golden(t, "stream/")["stream_source_none"])
	user := wire.UserDetails{User: wire.User{ID: 5, CreatedAt: created, Status: wire.UserActive, Username: "alice"}}
	checkBytes(t, "user", AppendUserDetails(nil, &user), golden(t, "user/")["user_empty_blocks"])
}

func TestAppendRoute(t *testing.T) {
	checkBytes(t, "route", AppendRoute(nil, command.Route{Incarnation: 1, MetadataPosition: 2, View: 3, Partitions: 4, Replica: 5}),
		unhex(t, "0100000000000000 0200000000000000 03000000 04000000 05"))
}

func TestDecodeOffsetRequest(t *testing.T) {
	// The last eight bytes are a group generation in Whippet's extension of protocol 0.11.
	body := unhex(t, "03 020167 010401000000 010402000000 0105000000 0900000000000000 01 0700000000000000")
	want := wire.StoreConsumerOffset{
		Consumer: wire.Consumer{Kind: command.ConsumerExternal, ID: wire.Name("g")}, Stream: wire.ID(1), Topic: wire.ID(2),
		Partition: wire.SomePartition(5), Offset: 9, Ack: wire.AckQuorum,
	}
	var q wire.StoreConsumerOffset
	if err := DecodeOffsetRequest(&q, body); err != nil || q != want {
		t.Errorf("got %+v, %v", q, err)
	}
	body[0] = 4
	if err := DecodeOffsetRequest(&q, body); wire.StatusOf(err) != wire.ErrInvalidCommand {
		t.Errorf("consumer kind 4: %v", err)
	}
}

func TestDecodeSend(t *testing.T) {
	bodies := golden(t, "send/")
	var q wire.SendMessages
	if _, idempotent, err := DecodeSend(&q, bodies["plain"]); err != nil || idempotent || q.Batch.Verify() != nil {
		t.Errorf("plain batch: idempotent %v, %v", idempotent, err)
	}
	body := bodies["sequenced"]
	p, idempotent, err := DecodeSend(&q, bytes.Clone(body))
	if err != nil || !idempotent || p != (command.Producer{ID: 7, Epoch: 3}) {
		t.Fatalf("got %+v, %v, %v", p, idempotent, err)
	}
	if _, _, err := wire.ParseBatch(q.Batch); err != nil || q.Batch.Verify() != nil {
		t.Errorf("the rewritten batch is not valid in protocol 0.11: %v, %v", err, q.Batch.Verify())
	}
	for _, tt := range []struct {
		name   string
		offset int
		flip   byte
		want   wire.ErrorCode
	}{
		{"another producer", 56, 1, wire.ErrInvalidBatchChecksum},
		{"another sequence", 68, 1, wire.ErrInvalidBatchChecksum},
		{"fields without the flag", 52, 1, wire.ErrInvalidCommand},
		{"an unknown flag", 52, 2, wire.ErrInvalidCommand},
		{"a negative id", 63, 0x80, wire.ErrInvalidCommand},
		{"a negative epoch", 65, 0x80, wire.ErrInvalidCommand},
		{"a negative sequence", 71, 0x80, wire.ErrInvalidCommand},
		{"a reserved byte among the fields", 66, 1, wire.ErrInvalidCommand},
		{"a reserved byte after them", 184, 1, wire.ErrInvalidCommand},
		{"a message longer than the batch", 256 + 39, 0x7f, wire.ErrInvalidCommand},
	} {
		changed := bytes.Clone(body)
		changed[len(body)-len(q.Batch)+tt.offset] ^= tt.flip
		if _, _, err := DecodeSend(new(wire.SendMessages), changed); wire.StatusOf(err) != tt.want {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
