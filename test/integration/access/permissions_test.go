package server

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A user without permissions gets the expected status and learns no name. The HTTP gateway has the same test for its routes.
func TestEveryCommandWithoutPermissions(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		s := f.startStandalone()
		f.await("the newest cluster version", func() bool { return s.Catalog().Supports(metadata.Feature(metadata.Newest)) })
		root, id := login(t, s), wire.ID(0)
		root.must(&wire.CreateStream{Name: "secret-stream"}, nil)
		root.must(&wire.CreateTopic{Stream: id, Name: "secret-topic", PartitionsCount: 1}, nil)
		root.must(&wire.CreateConsumerGroup{Stream: id, Topic: id, Name: "secret-group"}, nil)
		root.send(id, id, wire.PartitionID(0), "secret-message")
		root.must(&wire.CreatePersonalAccessToken{Name: "secret-token"}, nil)
		root.must(&wire.CreateUser{Username: "secret-user", Password: "password"}, nil)
		root.must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
		alice := dial(t, s)
		alice.login("alice", "password")
		var token wire.RawToken
		alice.must(&wire.CreatePersonalAccessToken{Name: "first"}, &token)

		for _, c := range accessCases(sampleNames{
			stream: id, topic: id, group: id, otherUser: wire.Name("secret-user"), kafkaTopic: "secret-stream.secret-topic",
			batch: batch(t, "x"), caller: "alice", token: token.Token, ownSession: ownAttachment(alice), foreignSession: ownAttachment(root),
		}) {
			conn := dial(t, s) // some samples end or change their session
			conn.login("alice", "password")
			q, want := c.request, c.permission.without
			if a := connectionFor(conn, q, "alice").do(q); a.code() != want || bytes.Contains(a.body, []byte("secret-")) {
				t.Errorf("%v %+v: code %d with %q, want %d and no names", q.Code(), q, a.code(), a.body, want)
			}
		}
	})
}

// singleFlag is a set of permissions with one flag: a global one (scope 0), or one on stream 0 or on its topic 0.
type singleFlag struct {
	scope       int
	name        string
	permissions *wire.Permissions
}

func singleFlags() (flags []singleFlag) {
	for scope := range 3 {
		for i := 0; ; i++ {
			p := &wire.Permissions{Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{}}}}}
			at := reflect.ValueOf([]any{&p.Global, &p.Streams[0], &p.Streams[0].Topics[0]}[scope]).Elem()
			if i == at.NumField() {
				break
			}
			if at.Field(i).Kind() == reflect.Bool {
				at.Field(i).SetBool(true)
				flags = append(flags, singleFlag{scope, at.Type().Field(i).Name, p})
			}
		}
	}
	return flags
}

func TestEveryCommandWithEachPermission(t *testing.T) {
	t.Parallel()
	flags := singleFlags()
	if len(flags) != 20 {
		t.Fatalf("%d flags", len(flags))
	}
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		s := f.startStandalone()
		root, alice := login(t, s), dial(t, s)
		root.must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
		alice.login("alice", "password")
		reset := func(flag singleFlag) {
			root.do(&wire.DeleteStream{Stream: wire.ID(1)})
			root.do(&wire.DeleteUser{User: wire.Name("new")})
			root.must(&wire.DeleteACLs{Filters: []wire.ACL{{}}}, nil)
			resetSampleObjects(root)
			root.must(&wire.UpdatePermissions{User: wire.Name("alice"), Permissions: flag.permissions}, nil)
		}
		for _, flag := range flags {
			reset(flag)
			for _, c := range accessCases(defaultSampleNames(t, "alice")) {
				if !c.permission.required() {
					continue
				}
				q, allowed := c.request, slices.Contains(strings.Fields(c.permission.flags[flag.scope]), flag.name)
				code := connectionFor(alice, q, "alice").do(q).code()
				if (code != wire.ErrUnauthorized) != allowed || code == wire.ErrFeatureUnavailable {
					t.Errorf("%v %+v with %s at scope %d: code %d, want allowed = %t", q.Code(), q, flag.name, flag.scope, code, allowed)
				}
				if code == 0 && command.EffectOf(q) != command.Read {
					reset(flag)
				}
			}
		}
	})
}
