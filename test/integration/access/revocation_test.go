package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/carrier/rest"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// loginWithToken opens a session with a personal access token or a ticket.
func loginWithToken(t *testing.T, s *fleetNode, token string) *raw {
	t.Helper()
	r, code := signIn(t, s, tokenBody(token))
	if code != 0 {
		t.Fatalf("login with a token: %v", code)
	}
	return r
}

func newTicket(r *raw) string {
	r.t.Helper()
	var ticket wire.TicketReply
	r.must(&wire.Ticket{}, &ticket)
	return ticket.Token
}

// Deleting an access token ends its sessions and tickets, and the sessions that those tickets opened.
func TestDeletedTokenEndsSessions(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	root := login(t, s)
	stream, topic := root.groupTopic(2, 0)
	token := root.newToken("deleted")
	direct, leaving, kept := loginWithToken(t, s, token), loginWithToken(t, s, token), loginWithToken(t, s, root.newToken("kept"))
	byTicket := loginWithToken(t, s, newTicket(direct))
	ticket := newTicket(byTicket)
	loginWithToken(t, s, token).join(stream, topic) // and never sends another request
	other := root.join(stream, topic)
	waiting := loginWithToken(t, s, token)
	waiting.write(waiting.frame(&wire.AwaitMessages{Wait: 60_000, PollMessages: wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(0),
		Strategy: wire.FromFirst(), Count: 1,
	}}))
	eventually(t, func() bool { return s.Broker.Metrics().Parked == 1 })

	root.must(&wire.DeletePersonalAccessToken{Name: "deleted"}, nil)
	root.newToken("deleted") // another token of the same name
	direct.want(&wire.GetStreams{}, wire.ErrUnauthenticated)
	byTicket.want(&wire.CreateStream{Name: "new"}, wire.ErrUnauthenticated)
	leaving.must(&wire.LogoutUser{}, nil)
	kept.must(&wire.GetStreams{}, nil)
	if _, code := signIn(t, s, tokenBody(ticket)); code != wire.ErrInvalidPersonalAccessToken {
		t.Errorf("login with a ticket of a deleted token: %v", code)
	}
	if code := waiting.read().code(); code != wire.ErrUnauthenticated {
		t.Errorf("a waiting poll: %v", code)
	}
	eventually(t, func() bool { p, _ := other.assigned(); return len(p) == 2 })
	direct.login("iggy", "iggy")
	direct.must(&wire.GetStreams{}, nil)
}

// A password change leaves open connections alone, but those that logged in with the old password get no more tickets.
func TestTicketNeedsCurrentPassword(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	byPassword := login(t, s)
	byTicket, byToken := loginWithToken(t, s, newTicket(byPassword)), loginWithToken(t, s, byPassword.newToken("t"))
	byToken.must(&wire.ChangePassword{User: wire.ID(0), CurrentPassword: "iggy", NewPassword: "another"}, nil)
	for _, r := range []*raw{byPassword, byTicket} {
		r.must(&wire.GetStreams{}, nil)
		r.want(&wire.Ticket{}, wire.ErrUnauthorized)
	}
	loginWithToken(t, s, newTicket(byToken))
}

// A session whose credential is no longer valid cannot exchange itself for an access token.
func TestTokenCreationNeedsValidCredential(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		s := f.startStandalone(func(c *Config) { c.HTTP.Enabled = true })
		owner, intruder := login(t, s), login(t, s)
		_, httpToken := f.callHTTP(1, "POST", "/users/login", "", `{"username": "iggy", "password": "iggy"}`)
		var short wire.RawToken
		owner.must(&wire.CreatePersonalAccessToken{Name: "short", Expiry: 1_000_000}, &short)
		expired, rotating := loginWithToken(t, s, short.Token), loginWithToken(t, s, owner.newToken("old"))
		time.Sleep(2 * time.Second) // virtual
		owner.must(&wire.ChangePassword{User: wire.ID(0), CurrentPassword: "iggy", NewPassword: "second"}, nil)

		create := &wire.CreatePersonalAccessToken{Name: "refused"}
		intruder.want(create, wire.ErrUnauthorized)
		expired.want(create, wire.ErrUnauthorized)
		if status, _ := f.callHTTP(1, "POST", "/personal-access-tokens", httpToken, `{"name": "refused", "expiry": 0}`); status != 401 {
			t.Errorf("an HTTP token of the old password: status %d", status)
		}
		rotating.newToken("new")
		owner.newToken("after its own change")
		owner.must(&wire.UpdateUser{User: wire.ID(0), Username: new("admin")}, nil)
		owner.newToken("after its own rename")
		rotating.must(&wire.ChangePassword{User: wire.ID(0), CurrentPassword: "second", NewPassword: "third"}, nil)
		owner.want(create, wire.ErrUnauthorized)

		dial := func(ctx context.Context, _, to string) (net.Conn, error) { return f.dialer()(ctx, to) }
		overHTTP := simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
			return rest.DialWith(ctx, to, &http.Transport{DialContext: dial, DisableKeepAlives: true})
		})
		web, err := client.Connect(t.Context(), "iggy+http://admin:third@"+hostOf(1)+":3000", client.WithDialer(overHTTP))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = web.Close() }()
		err = errors.Join(web.ChangePassword(t.Context(), "admin", "third", "last"), errorOnly(web.CreateToken(t.Context(), "web", 0)))
		if err != nil {
			t.Errorf("the Go client over HTTP, after its own change: %v", err)
		}
	})
}

// An expired access token is listed for the cleaner's interval and can be deleted.
func TestExpiredTokenIsListed(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cleaner  bool
		interval time.Duration
		listed   int
	}{
		"within the interval": {true, time.Hour, 2},
		"after the interval":  {true, time.Microsecond, 0},
		"no cleaner":          {false, time.Microsecond, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := login(t, start(t, func(c *Config) { c.Tokens.CleanerEnabled, c.Tokens.CleanerInterval = tt.cleaner, tt.interval }))
			root.must(&wire.CreatePersonalAccessToken{Name: "a", Expiry: 1}, nil)
			root.must(&wire.CreatePersonalAccessToken{Name: "b", Expiry: 1}, nil)
			var list wire.Tokens
			if root.must(&wire.GetPersonalAccessTokens{}, &list); len(list.Tokens) != tt.listed {
				t.Errorf("listed %+v, want %d", list.Tokens, tt.listed)
			}
			root.must(&wire.DeletePersonalAccessToken{Name: "a"}, nil)
			root.want(&wire.DeletePersonalAccessToken{Name: "a"}, wire.ErrResourceNotFound)
		})
	}
}
