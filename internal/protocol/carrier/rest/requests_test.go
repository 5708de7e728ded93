package rest

import (
	"encoding/json"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// rest are permissions that all scopes but a topic end with.
const rest = `"manage_topics":false,"read_topics":false,"poll_messages":false,"send_messages":false`

// What goes over the wire for a request, to the byte: servers of other makes read it, too.
func TestRequests(t *testing.T) {
	t.Parallel()
	stream, topic := wire.Name("a/b"), wire.ID(7)
	batch, err := wire.BuildBatch(nil, []wire.Message{
		{ID: wire.U128{Hi: 1, Lo: 2}, Payload: []byte("one"), Headers: wire.Headers{wire.Header("k", wire.StringValue("v"))}},
		{ID: wire.U128{Lo: 3}, Payload: []byte{0, 255}},
	})
	if err != nil {
		t.Fatal(err)
	}
	rights := &wire.Permissions{
		Global:  wire.GlobalPermissions{ReadServers: true},
		Streams: []wire.StreamPermissions{{StreamID: 2}, {StreamID: 1, Topics: []wire.TopicPermissions{{TopicID: 4, SendMessages: true}}}},
	}
	const (
		reads = `"read_servers":true,"manage_users":false,"read_users":false,"manage_streams":false,"read_streams":false,` + rest
		none  = `"read_servers":false,"manage_users":false,"read_users":false,"manage_streams":false,"read_streams":false,` + rest
		inOne = `"manage_stream":false,"read_stream":false,` + rest
	)
	for _, tt := range []struct {
		request wire.Request
		want    string
	}{
		{&wire.GetSnapshot{Compression: wire.SnapshotDeflated, Types: []wire.SnapshotType{wire.SnapshotTest, wire.SnapshotAll}},
			`POST /snapshot {"compression":"Deflated","snapshot_types":["Test","All"]}`},
		{&wire.CreateUser{Username: "bob", Password: "secret", Status: wire.UserInactive, Permissions: rights},
			`POST /users {"password":"secret","permissions":{"global":{"manage_servers":false,` + reads + `},"streams":{"1":{` + inOne +
				`,"topics":{"4":{"manage_topic":false,"read_topic":false,"poll_messages":false,"send_messages":true}}},` +
				`"2":{` + inOne + `,"topics":{}}}},"status":"inactive","username":"bob"}`},
		{&wire.UpdatePermissions{User: wire.ID(1), Permissions: &wire.Permissions{}},
			`PUT /users/1/permissions {"permissions":{"global":{"manage_servers":false,` + none + `},"streams":{}}}`},
		{&wire.UpdatePermissions{User: wire.ID(1)}, `PUT /users/1/permissions {"permissions":null}`},
		{&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(1), Batch: batch},
			`POST /streams/a%2Fb/topics/7/messages {"partitioning":{"kind":"partition_id","value":"AQAAAA=="},"messages":[` +
				`{"id":"18446744073709551618","payload":"b25l","user_headers":"AgEAAABrAgEAAAB2"},{"id":"3","payload":"AP8="}]}`},
		{&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.Balanced(), Batch: batch[:wire.BatchHeaderSize]},
			`POST /streams/a%2Fb/topics/7/messages {"partitioning":{"kind":"balanced","value":""},"messages":[]}`},
		{&wire.PollMessages{Consumer: wire.SingleConsumer(wire.Name("c")), Stream: stream, Topic: topic, Partition: wire.SomePartition(1),
			Strategy: wire.FromTimestamp(9), Count: 5},
			`GET /streams/a%2Fb/topics/7/messages?auto_commit=false&consumer_id=c&count=5&kind=timestamp&partition_id=1&value=9`},
	} {
		e, err := translate(tt.request)
		if err != nil {
			t.Errorf("%T: %v", tt.request, err)
			continue
		}
		got := e.method + " " + e.path
		if len(e.query) > 0 {
			got += "?" + e.query.Encode()
		}
		if body, raw := e.body.([]byte); raw {
			got += " " + string(body)
		} else if e.body != nil {
			b, _ := json.Marshal(e.body)
			got += " " + string(b)
		}
		if got != tt.want {
			t.Errorf("%T:\ngot  %s\nwant %s", tt.request, got, tt.want)
		}
	}
}
