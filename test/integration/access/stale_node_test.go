package server

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

// A revocation succeeds without a node that cannot receive or store it, and that node can still forward requests to the others.
func TestNodeThatMissesARevocationServesNoUser(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"full", "hung", "link"} {
		t.Run(fault, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				r := &badDiskRig{failoverRig: &failoverRig{fleet: f, ctx: ctx}}
				for i := 1; i <= 3; i++ {
					f.fault = func(op vfs.Op) error { r.delay(i, op); return nil }
					f.start(i, founder(i, 3), withKafka, func(c *Config) { c.HTTP.Enabled = true })
				}
				f.settle()
				testMissedRevocation(t, f, func() (repair func()) {
					if fault == "full" {
						return f.fill(3, metadataPath)
					}
					if fault == "link" { // with an error that leads to no relay
						block := func(on bool) { f.block(1, 3, on); f.block(3, 1, on) }
						block(true)
						return func() { block(false) }
					}
					r.delays[3].Store(&diskDelay{time.Hour, []vfs.OpKind{vfs.OpWrite, vfs.OpSync}})
					return func() { r.delays[3].Store(nil) }
				})
			})
		})
	}
}

func testMissedRevocation(t *testing.T, f *fleet, breakNode func() (repair func())) {
	root, node := login(t, f.running[1]), f.running[3]
	stream, topic := root.topic(1)
	root.send(stream, topic, wire.PartitionID(0), "secret")
	root.must(&wire.CreateUser{Username: "app", Password: "password", Permissions: wire.RootPermissions()}, nil)
	rootToken := root.newToken("leaked")
	const appLogin = `{"username": "app", "password": "password"}`
	_, appToken := f.callHTTP(3, "POST", "/users/login", "", appLogin)
	k := newRawKafka(f, 1)
	k.login = "\x00app\x00password"
	kafka := k.connect(hostOf(3) + ":9092")
	batch, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("revoked")}})
	if err != nil {
		t.Fatal(err)
	}
	requests := []wire.Request{
		&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch},
		pollRequest(stream, topic, 0, 0, 1),
		&wire.StoreConsumerOffset{
			Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Ack: wire.AckQuorum,
		},
		&wire.GetTopic{Stream: stream, Topic: topic},
		&wire.ExportMessages{MaxBytes: 1 << 10},
		&wire.CreatePersonalAccessToken{Name: "new"},
	}
	var sessions []*raw
	for range requests {
		app := dial(t, node)
		app.login("app", "password")
		app.capabilities(0) // an Iggy client would be evicted instead
		sessions = append(sessions, app)
	}

	repair := breakNode()
	root.must(&wire.UpdatePermissions{User: wire.Name("app")}, nil)
	root.must(&wire.DeletePersonalAccessToken{Name: "leaked"}, nil)
	f.await("the node to notice", node.cutOff)
	for i, q := range requests {
		sessions[i].want(q, wire.ErrTransientNotAccepted)
	}
	kafka.wantClosedBy(kmsg.NewPtrListOffsetsRequest())
	for _, c := range []struct{ method, path, token, body string }{
		{"POST", "/users/login", "", appLogin},
		{"POST", "/users/refresh-token", "", `{"token": "` + appToken + `"}`},
		{"GET", "/users", appToken, ""},
		{"GET", "/users", rootToken, ""},
		{"GET", "/servingz", "", ""},
	} {
		if status, _ := f.callHTTP(3, c.method, c.path, c.token, c.body); status != http.StatusServiceUnavailable {
			t.Errorf("%s %s: status %d", c.method, c.path, status)
		}
	}
	if status, _ := f.callHTTP(3, "POST", "/users/login", "", `{"username": "iggy", "password": "iggy"}`); status != http.StatusOK {
		t.Errorf("root's login: status %d", status)
	}

	repair()
	f.await("the denial", func() bool {
		status, _ := f.callHTTP(3, "GET", "/users", appToken, "")
		return status == http.StatusForbidden
	})
}
