package access

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testissuer"
	"github.com/whippetmq/whippet/server"
)

const consoleURL = "https://whippet.example/ui/"

// ssoRig does what the console does, behind a load balancer that sends each request to the next node.
type ssoRig struct {
	*fleet.Fleet

	issuer  *testissuer.Issuer
	entries []config.TrustedIssuer
	nodes   []int
	turn    int
}

// ssoReply has the fields of all responses.
type ssoReply struct {
	status int

	Code, Reason, Flow, Session, Username string
	Groups                                []string
	Renewable, Revoked                    bool
	AuthorizationURL                      string `json:"authorization_url"`
	LogoutURL                             string `json:"logout_url"`
	AccessToken                           string `json:"access_token"`
}

func newSSORig(f *fleet.Fleet, nodes ...int) *ssoRig {
	issuer := testissuer.Serve(f.T, f.Listen(9, 8080))
	return &ssoRig{Fleet: f, issuer: issuer, entries: []config.TrustedIssuer{issuer.Entry(consoleURL)}, nodes: nodes}
}

// withSSOCluster runs a test on three nodes, whose logs must not have any secret afterwards. prepare may be nil.
func withSSOCluster(t *testing.T, prepare func(*ssoRig), run func(*testing.T, *ssoRig)) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})
		r := newSSORig(f, 1, 2, 3)
		if prepare != nil {
			prepare(r)
		}
		for _, i := range r.nodes {
			r.start(i)
		}
		f.Settle()
		for _, i := range r.nodes {
			f.Await("the version", func() bool { return f.Running[i].Catalog().Version() == metadata.Newest })
		}
		run(t, r)
		r.expectNoSecret("the log", log.String())
	})
}

func (r *ssoRig) configure(c *server.Config) {
	c.HTTP.WebUI = true
	c.HTTP.JWT.TrustedIssuers = r.entries
}

func (r *ssoRig) start(i int) { r.Start(i, fleet.Founder(i, 3), withEveryLogin, r.configure) }

func (r *ssoRig) check(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func (r *ssoRig) expectNoSecret(where, text string) {
	r.T.Helper()
	for _, secret := range r.issuer.Secrets() {
		if strings.Contains(text, secret) {
			r.T.Errorf("%s contains the secret %q", where, secret)
		}
	}
}

// request may be called from any goroutine.
func (r *ssoRig) request(node int, method, path, token string, body, into any) (status int, err error) {
	return r.requestFrom("127.0.1.1", node, method, path, token, body, into)
}

func (r *ssoRig) requestFrom(host string, node int, method, path, token string, body, into any) (status int, err error) {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return r.Net.Dialer(host)(ctx, to) },
	}
	text, err := json.Marshal(body)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(r.T.Context(), method, "http://"+fleet.HostOf(node)+":3000"+path, bytes.NewReader(text))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err = io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	if method == "POST" && resp.StatusCode == http.StatusOK && resp.Header.Get("Cache-Control") != "no-store" {
		r.T.Errorf("%s may be cached", path)
	}
	return resp.StatusCode, json.Unmarshal(text, into)
}

func (r *ssoRig) next() int {
	r.turn++
	return r.nodes[r.turn%len(r.nodes)]
}

// path returns the route of a step with the provider of an entry.
func (r *ssoRig) path(entry int, step string) string {
	r.T.Helper()
	var providers []struct{ ID string }
	_, err := r.request(r.nodes[0], "GET", "/sso", "", nil, &providers)
	r.check(err)
	return "/sso/" + providers[entry].ID + "/" + step
}

func (r *ssoRig) stepOf(entry int, step string, body map[string]string) (reply ssoReply) {
	r.T.Helper()
	var err error
	reply.status, err = r.request(r.next(), "POST", r.path(entry, step), "", body, &reply)
	r.check(err)
	return reply
}

func (r *ssoRig) begin() ssoReply {
	return r.stepOf(0, "begin", map[string]string{"console_url": consoleURL})
}

// authorize returns the sealed flow and the provider's response.
func (r *ssoRig) authorize(user string) (flow string, response url.Values) {
	r.T.Helper()
	begun := r.must(r.begin())
	return begun.Flow, r.issuer.Authorize(begun.AuthorizationURL, user)
}

func (r *ssoRig) finish(flow string, response url.Values) ssoReply {
	return r.stepOf(0, "finish", map[string]string{"flow": flow, "response": response.Encode()})
}

func (r *ssoRig) logIn(user string) ssoReply { return r.finish(r.authorize(user)) }

func (r *ssoRig) renew(session string) ssoReply {
	return r.stepOf(0, "renew", map[string]string{"session": session})
}

func (r *ssoRig) logOut(session string) ssoReply {
	return r.stepOf(0, "logout", map[string]string{"session": session})
}

func (r *ssoRig) me(token string) (reply ssoReply) {
	r.T.Helper()
	var err error
	reply.status, err = r.request(r.next(), "GET", "/users/me", token, nil, &reply)
	r.check(err)
	return reply
}

func (r *ssoRig) must(reply ssoReply) ssoReply {
	r.T.Helper()
	if reply.status != http.StatusOK {
		r.T.Fatalf("status %d: %s", reply.status, reply.Reason)
	}
	return reply
}

func (r *ssoRig) expectFailure(reply ssoReply, code, cause string) {
	r.T.Helper()
	if reply.Code != code || !strings.Contains(reply.Reason, cause) || reply.AccessToken != "" || reply.Session != "" {
		r.T.Errorf("got %+v, want %s with %q", reply, code, cause)
	}
	r.expectNoSecret("an error", reply.Reason)
}
