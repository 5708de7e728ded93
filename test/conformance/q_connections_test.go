package conformance

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// anyCertificate is the value of Login.TLS with which a client does not ask who signed the server's.
const anyCertificate = "any"

// secured connects over a transport with TLS, to a node with a certificate of an authority and to one that made its own.
func secured(t *testing.T, transport string, set func(c *server.Config, tls certificate)) {
	t.Helper()
	eachTool(t, func(t *testing.T, tool string) {
		if tool == "http" {
			t.Skip("the row covers the binary protocol; G17 covers HTTP")
		}
		for _, own := range []bool{false, true} {
			if own && tool == "cli" && transport == "tcp" {
				continue // it has no way to trust a certificate that nobody signed
			}
			cert := newCertificate(t)
			trust := cert.authority
			if own {
				cert.CertFile, cert.KeyFile, cert.SelfSigned = "", "", true
				trust = anyCertificate
			}
			node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { set(c, cert) }))
			l := root()
			l.Transport, l.TLS = transport, trust
			s := connect(t, tool, node.Bound(), l)
			stream, topic := s.NewTopic(1)
			s.Send(stream, topic, 0, Texts("a", "b")...)
			s.holds(stream, topic, 0, []string{"a", "b"})
		}
	})
}

// TLS over TCP works with a configured certificate and with a self-signed one.
func TestQ01TLS(t *testing.T) {
	secured(t, "tcp", func(c *server.Config, tls certificate) { c.TCP.TLS = tls.TLS })
}

// TLS over WebSocket works with a configured certificate and with a self-signed one.
func TestQ02WebSocketWithTLS(t *testing.T) {
	secured(t, "websocket", func(c *server.Config, tls certificate) { c.WebSocket.TLS = tls.TLS })
}

// Statistics count the connected clients.
func TestQ03CountOfClients(t *testing.T) {
	eachAlone(t, func(s *Session, node *whippettest.Server) {
		// The node may not have noticed yet that the connection of the CLI's previous command has ended.
		counts := func(want uint32) {
			s.Helper()
			s.Eventually(fmt.Sprint(want, " clients"), func() bool { return s.GetStats().Clients == want })
		}
		counts(1)
		var others []*harness.Raw
		for range 3 {
			r, err := harness.LoginRaw(s.Context(), node.Addr())
			must(s.T, err)
			others = append(others, r)
		}
		counts(4)
		for _, r := range others {
			r.Close()
		}
		counts(1)
	})
}

// The client list shows each client's address, transport and user. Fetching one client also returns its consumer groups.
func TestQ04Clients(t *testing.T) {
	eachAlone(t, func(s *Session, node *whippettest.Server) {
		w := s.newGroup(1, 0)
		user := s.CreateUser("bob", "secret", "active", &Permissions{Global: GlobalRights{ReadTopics: true}})
		r, err := harness.DialRaw(s.Context(), node.Addr())
		must(s.T, err)
		defer r.Close()
		must(s.T, r.Login(s.Context(), "bob", "secret"))
		must(s.T, r.Call(s.Context(), &wire.JoinConsumerGroup{
			Stream: wire.Name(w.stream), Topic: wire.Name(w.topic), Group: wire.Name(groupName),
		}, nil))
		var me wire.ClientDetails
		must(s.T, r.Call(s.Context(), &wire.GetMe{}, &me))
		want := Client{ID: me.ID, User: &user.ID, Address: me.Address, Transport: "TCP", Groups: 1}
		var listed []Client
		for _, c := range s.GetClients() {
			if c.ID == me.ID {
				listed = append(listed, c)
			}
		}
		s.Is("client in the list", listed, []Client{want})
		want.Memberships = []Membership{{0, 0, 0}}
		s.Is("client", *s.GetClient(me.ID), want)
	})
}
