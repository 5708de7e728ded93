package apijson

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/whippetmq/whippet/wire"
)

// check has a reply written as a server does, and read as a client does.
func check[R wire.Reply, V interface{ Reply() wire.Reply }](t *testing.T, reply R, of func(R) V) {
	t.Helper()
	text, err := json.Marshal(of(reply))
	if err != nil {
		t.Fatal(err)
	}
	var v V
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	if d := cmp.Diff(wire.Reply(reply), v.Reply(), cmpopts.EquateEmpty()); d != "" {
		t.Errorf("%T is read (+) as it was not written (-):\n%s", reply, d)
	}
}

// What a server writes, with every field set, a client reads as the reply that it was.
func TestBothEnds(t *testing.T) {
	t.Parallel()
	options := wire.Options{{Key: "a", Value: wire.StringValue("x")}, {Key: wire.OptSegmentSize, Value: wire.StringValue("7")}}
	stream := wire.Stream{ID: 1, CreatedAt: 2, Name: "s", SizeBytes: 1555, MessagesCount: 4, TopicsCount: 5, Options: options}
	topic := wire.Topic{
		ID: 1, CreatedAt: 2, PartitionsCount: 3, MessageExpiry: 4, Compression: wire.CompressionGzip, MaxTopicSize: 5, SizeBytes: 1 << 40,
		MessagesCount: 7, Name: "t", Options: options[:1], Derived: options[1:],
	}
	group := wire.Group{ID: 1, PartitionsCount: 2, MembersCount: 1, Name: "g"}
	user := wire.User{ID: 1, CreatedAt: 2, Status: wire.UserInactive, Username: "u", Options: options}
	rights := &wire.Permissions{
		Global: wire.GlobalPermissions{ReadServers: true, SendMessages: true},
		Streams: []wire.StreamPermissions{
			{StreamID: 1, ReadStream: true, Topics: []wire.TopicPermissions{{TopicID: 2, PollMessages: true}, {TopicID: 3, ManageTopic: true}}},
			{StreamID: 9, ManageTopics: true},
		},
	}
	clients := []wire.Client{
		{ID: 1, UserID: wire.NoUser, Transport: wire.TransportQUIC, Address: "a:1"},
		{ID: 2, Transport: wire.TransportWebSocket, Address: "b:2", ConsumerGroupsCount: 1},
	}
	nodes := []wire.Node{
		{Name: "n", IP: "::1", TCP: 1, QUIC: 2, HTTP: 3, WebSocket: 4, Role: wire.RoleLeader, Status: wire.StatusMaintenance}, {Name: "m"},
	}
	stats := wire.Stats{CacheMetrics: []wire.CacheMetric{{StreamID: 1, TopicID: 2, PartitionID: 3, Hits: 4, Misses: 5, HitRatio: 0.5}}}
	for v, i := reflect.ValueOf(&stats).Elem(), 0; i < v.NumField(); i++ {
		switch f := v.Field(i); f.Kind() {
		case reflect.Uint32, reflect.Uint64:
			f.SetUint(uint64(1000 + i))
		case reflect.Float32:
			f.SetFloat(float64(i) / 2)
		case reflect.String:
			f.SetString(v.Type().Field(i).Name)
		}
	}
	messages := wire.PolledMessages{PartitionID: 1, CurrentOffset: 9, Count: 1}
	batch, err := wire.BuildBatch(nil, []wire.Message{
		{
			ID: wire.U128{Hi: 1 << 63, Lo: 5}, OriginTimestamp: 3, Payload: []byte{0, 255},
			Headers: wire.Headers{wire.Header("k", wire.Int8Value(-1))},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	wire.Batch(batch).Stamp(1, 8, 4)
	messages.Records = batch
	var polled Polled
	if err := json.Unmarshal(AppendPolled(nil, &messages, Context{}), &polled); err != nil {
		t.Fatal(err)
	}

	check(t, &wire.Streams{Streams: []wire.Stream{stream, {}}}, StreamsOf)
	check(t, &wire.StreamDetails{Stream: stream, Topics: []wire.Topic{topic}}, StreamDetailsOf)
	check(t, &wire.Topics{Topics: []wire.Topic{topic}}, TopicsOf)
	check(t, &wire.TopicDetails{Topic: topic, Partitions: []wire.Partition{
		{ID: 1, CreatedAt: 2, SegmentsCount: 3, CurrentOffset: 4, SizeBytes: 5, MessagesCount: 6},
	}}, TopicDetailsOf)
	check(t, &wire.Groups{Groups: []wire.Group{group}}, GroupsOf)
	check(t, &wire.GroupDetails{Group: group, Members: []wire.Member{{ID: 1, Partitions: []uint32{0, 2}}}}, GroupDetailsOf)
	check(t, &wire.OffsetReply{PartitionID: 1, CurrentOffset: 2, StoredOffset: 3}, OffsetOf)
	check(t, &wire.Users{Users: []wire.User{user}}, UsersOf)
	check(t, &wire.UserDetails{User: user, Permissions: rights}, UserDetailsOf)
	check(t, &wire.Tokens{Tokens: []wire.Token{{Name: "a", ExpiryAt: 5}, {Name: "b"}}}, TokensOf)
	check(t, &wire.RawToken{Token: "x"}, RawTokenOf)
	check(t, &wire.Clients{Clients: clients}, ClientsOf)
	check(t, &wire.ClientDetails{Client: clients[1], Groups: []wire.Membership{{StreamID: 1, TopicID: 2, GroupID: 3}}}, ClientDetailsOf)
	check(t, &wire.Roster{Name: "c", Nodes: nodes}, RosterOf)
	check(t, &wire.OptionCatalog{Entries: []wire.OptionSpec{
		{Key: wire.OptSegmentSize, Kind: wire.KindUint64, Default: []byte{1, 255}, Description: "d"},
	}}, CatalogOf)
	check(t, &wire.SendConfirmations{Confirmations: []wire.SendConfirmation{
		{StreamID: 1, TopicID: 2, PartitionID: 3, BaseOffset: 4},
	}}, ConfirmationsOf)
	check(t, &stats, StatsOf)
	if d := cmp.Diff(wire.Reply(&messages), polled.Reply(), cmpopts.EquateEmpty()); d != "" {
		t.Errorf("messages are read (+) as they were not written (-):\n%s", d)
	}
}
