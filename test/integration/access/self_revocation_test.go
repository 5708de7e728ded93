package server

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// A session that deletes its own access token can clean up and log in again, as Iggy's test scenarios do, but gets no new credential.
func TestSessionDeletesItsOwnToken(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]func(*raw){
		"login":  func(*raw) {},
		"logout": func(r *raw) { r.must(&wire.LogoutUser{}, nil) },
		"delete": func(r *raw) { r.must(&wire.DeleteStream{Stream: wire.Name("scratch")}, nil) },
		"ticket": func(r *raw) { r.want(&wire.Ticket{}, wire.ErrUnauthorized) },
		"change": func(r *raw) { r.want(&wire.CreatePersonalAccessToken{Name: "new"}, wire.ErrUnauthenticated) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, nil)
			root := login(t, s)
			root.must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
			root.must(&wire.CreateStream{Name: "scratch"}, nil)
			root.newToken("other")
			token := root.newToken("own")
			deleter, bystander := loginWithToken(t, s, token), loginWithToken(t, s, token)
			byTicket := loginWithToken(t, s, newTicket(deleter))

			bystander.must(&wire.DeletePersonalAccessToken{Name: "other"}, nil)
			deleter.must(&wire.DeletePersonalAccessToken{Name: "own"}, nil)
			var list wire.Tokens
			if deleter.must(&wire.GetPersonalAccessTokens{}, &list); len(list.Tokens) != 0 {
				t.Errorf("listed %+v", list.Tokens)
			}
			bystander.want(&wire.GetPersonalAccessTokens{}, wire.ErrUnauthenticated)
			byTicket.want(&wire.GetPersonalAccessTokens{}, wire.ErrUnauthenticated)

			next(deleter)
			deleter.login("alice", "password")
			deleter.must(&wire.GetUser{User: wire.Name("alice")}, nil)
			deleter.want(&wire.GetUsers{}, wire.ErrUnauthorized)
		})
	}
}
