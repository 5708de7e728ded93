package access

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A session that deletes its own access token can clean up and log in again, as Iggy's test scenarios do, but gets no new credential.
func TestSessionDeletesItsOwnToken(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]func(*fleet.Raw){
		"login":  func(*fleet.Raw) {},
		"logout": func(r *fleet.Raw) { r.Must(&wire.LogoutUser{}, nil) },
		"delete": func(r *fleet.Raw) { r.Must(&wire.DeleteStream{Stream: wire.Name("scratch")}, nil) },
		"ticket": func(r *fleet.Raw) { r.Want(&wire.Ticket{}, wire.ErrUnauthorized) },
		"change": func(r *fleet.Raw) { r.Want(&wire.CreatePersonalAccessToken{Name: "new"}, wire.ErrUnauthenticated) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := fleet.Start(t, nil)
			root := fleet.Login(t, s)
			root.Must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
			root.Must(&wire.CreateStream{Name: "scratch"}, nil)
			root.NewToken("other")
			token := root.NewToken("own")
			deleter, bystander := loginWithToken(t, s, token), loginWithToken(t, s, token)
			byTicket := loginWithToken(t, s, newTicket(deleter))

			bystander.Must(&wire.DeletePersonalAccessToken{Name: "other"}, nil)
			deleter.Must(&wire.DeletePersonalAccessToken{Name: "own"}, nil)
			var list wire.Tokens
			if deleter.Must(&wire.GetPersonalAccessTokens{}, &list); len(list.Tokens) != 0 {
				t.Errorf("listed %+v", list.Tokens)
			}
			bystander.Want(&wire.GetPersonalAccessTokens{}, wire.ErrUnauthenticated)
			byTicket.Want(&wire.GetPersonalAccessTokens{}, wire.ErrUnauthenticated)

			next(deleter)
			deleter.Login("alice", "password")
			deleter.Must(&wire.GetUser{User: wire.Name("alice")}, nil)
			deleter.Want(&wire.GetUsers{}, wire.ErrUnauthorized)
		})
	}
}
