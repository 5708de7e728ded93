package access

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/gateway/kafka"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testissuer"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// groupsCluster has three nodes that trust an issuer with a claim for groups, and the sample objects. Clients use the third node, which
// does not lead the metadata.
type groupsCluster struct {
	t      *testing.T
	f      *fleet.Fleet
	issuer *testissuer.Issuer
	root   *fleet.Raw
	web    *http.Transport // keeps one connection per listener, like a proxy
}

const clientsNode = 3

func inGroupsCluster(t *testing.T, run func(*testing.T, *groupsCluster), changes ...func(*server.Config)) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		c := &groupsCluster{t: t, f: f, issuer: testissuer.Serve(t, f.Listen(9, 8080))}
		c.issuer.Set(testissuer.Behavior{Lifetime: time.Hour})
		f.Configure = func(i int, cfg *server.Config) {
			fleet.WithAllProtocols(cfg)
			cfg.Kafka.Mechanisms = []string{"PLAIN", "SCRAM-SHA-256", "OAUTHBEARER"}
			cfg.SchemaRegistry.Address = fleet.HostOf(i) + ":8081"
			cfg.HTTP.JWT.TrustedIssuers = []config.TrustedIssuer{c.issuer.Entry("")}
			for _, change := range changes {
				change(cfg)
			}
		}
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Start(3, fleet.Joining(1))
		f.Settle()
		c.root = fleet.Login(t, f.Running[1])
		resetSampleObjects(c.root)
		c.root.Must(&wire.InitTransactor{ID: "root"}, nil) // creates the coordinators
		c.web = &http.Transport{
			MaxConnsPerHost: 1, DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return f.Dialer()(ctx, to) },
		}
		t.Cleanup(c.web.CloseIdleConnections)
		run(t, c)
	})
}

// token names the given groups among 200 others, which are as long as the names of a directory.
func (c *groupsCluster) token(user string, groups ...string) string {
	for i := range 200 {
		groups = append(groups, fmt.Sprintf("CN=department-%03d,OU=Security Groups,OU=Headquarters,DC=corporate,DC=example,DC=com", i))
	}
	c.issuer.SetGroups(user, groups...)
	return c.issuer.AccessToken(user)
}

// groupACL is bindingFor for a group, at all hosts.
func groupACL(group string, p acl.Permission, need string) wire.ACL {
	b := bindingFor(need, p, acl.Wildcard)
	b.Principal = acl.GroupPrefix + group
	return b.Wire()
}

// setACLs replaces the ACLs of groups.
func (c *groupsCluster) setACLs(list ...wire.ACL) {
	c.t.Helper()
	c.root.Must(&wire.DeleteACLs{Filters: []wire.ACL{{Principal: "Group:team"}, {Principal: "Group:banned"}}}, nil)
	c.addACLs(list...)
}

func (c *groupsCluster) addACLs(list ...wire.ACL) {
	c.t.Helper()
	var change wire.AccessChange
	c.root.Must(&wire.CreateACLs{ACLs: list}, &change)
	if change.Refusal.Err() != nil {
		c.t.Fatal(change.Refusal.Reason)
	}
}

func (c *groupsCluster) dialKafka(node int) *fleet.KafkaConn {
	return (&fleet.RawKafka{T: c.t, Dial: c.f.Dialer()}).Connect(fleet.KafkaAddressOf(node))
}

// authenticate returns the reason for a refusal, or "".
func authenticate(conn *fleet.KafkaConn, token string) string {
	conn.Call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	req := &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("n,,\x01auth=Bearer " + token + "\x01\x01")}
	resp := conn.Call(req).(*kmsg.SASLAuthenticateResponse)
	if resp.ErrorCode == 0 {
		return ""
	}
	return *resp.ErrorMessage
}

func (c *groupsCluster) kafka(node int, token string) *fleet.KafkaConn {
	c.t.Helper()
	conn := c.dialKafka(node)
	reason := authenticate(conn, token)
	if reason != "" {
		c.t.Fatal(reason)
	}
	return conn
}

// switched connects as the CLI does: to a Kafka listener, where it continues in Iggy's protocol.
func (c *groupsCluster) switched(node int, token string) *fleet.Raw {
	c.t.Helper()
	conn := c.kafka(node, token)
	req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	req.UnknownTags.Set(kafka.SwitchTag, nil)
	conn.Call(req)
	r := &fleet.Raw{T: c.t, Conn: conn.Conn, Client: wire.NewID()}
	r.Login("unused", "unused")
	return r
}

// wantHTTP sends a request such as "GET :3000/users/me", and checks the status and a part of the body, which it returns.
func (c *groupsCluster) wantHTTP(token, request, body string, status int, part string) string {
	c.t.Helper()
	method, target, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+fleet.HostOf(clientsNode)+target, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.web.RoundTrip(req)
	if err != nil {
		c.t.Fatal(err)
	}
	reply, _ := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	if resp.StatusCode != status || !strings.Contains(string(reply), part) {
		c.t.Errorf("%s: got %d %.300s, want %d and %s", request, resp.StatusCode, reply, status, part)
	}
	return string(reply)
}
