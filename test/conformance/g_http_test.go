package conformance

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// web makes HTTP requests whose status is known.
type web struct {
	*testing.T
	*httpClient
}

// overHTTP signs in as root on the node that rows share.
func overHTTP(t *testing.T) *web {
	t.Helper()
	t.Parallel()
	return (&web{T: t}).at(shared(t).HTTP, root())
}

// at signs in somewhere, or as somebody else.
func (w *web) at(address string, l Login) *web {
	w.Helper()
	l.Address, l.Transport = address, "http"
	c, err := dialHTTP(w.Context(), l)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { _ = c.Close() })
	return &web{w.T, c.(*httpClient)}
}

// as signs in as somebody else at the same node.
func (w *web) as(l Login) *web {
	w.Helper()
	return w.at(strings.TrimPrefix(w.base, "http://"), l)
}

// reply is an answer with the expected status.
type reply struct {
	answer
	t *testing.T
}

func (w *web) want(status int, method, path string, body any, headers ...string) reply {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	defer cancel()
	a, err := w.call(ctx, method, path, body, headers...)
	if err != nil {
		w.Fatalf("%s %s: %v", method, path, err)
	}
	if a.status != status {
		w.Errorf("%s %s: status %d, want %d: %.200s", method, path, a.status, status, a.body)
	}
	return reply{a, w.T}
}

func (r reply) read(into any) {
	r.t.Helper()
	if err := json.Unmarshal(r.body, into); err != nil {
		r.t.Errorf("%s: %v", r.body, err)
	}
}

// refuses demands a code of the protocol, under its name.
func (r reply) refuses(code wire.ErrorCode) {
	r.t.Helper()
	if got := r.refusal(); got.ID != uint32(code) || got.Code != code.Snake() || got.Reason == "" {
		r.t.Errorf("got %s, want id %d and code %s", r.body, code, code.Snake())
	}
}

// newTopic makes a topic with a partition and gives its path.
func (w *web) newTopic() string {
	w.Helper()
	stream := unique("stream")
	w.want(200, "POST", "/streams", object{"name": stream})
	w.want(200, "POST", "/streams/"+stream+"/topics", object{
		"name": "events", "partitions_count": 1, "compression_algorithm": "none", "message_expiry": 0, "max_topic_size": 0,
	})
	return "/streams/" + stream + "/topics/events"
}

// produce is a body with one message for partition 0.
func produce(payload string) object {
	return object{"partitioning": object{"kind": "partition_id", "value": "AAAAAA=="}, "messages": []object{{"payload": []byte(payload)}}}
}

// confirmed reads the offset of the only confirmation.
func (r reply) confirmed() uint64 {
	r.t.Helper()
	var sent struct {
		Confirmations []struct {
			Stream, Topic, Partition *uint32
			Offset                   uint64 `json:"base_offset"`
		}
	}
	if r.read(&sent); len(sent.Confirmations) != 1 {
		r.t.Fatalf("%s has not one confirmation", r.body)
	}
	return sent.Confirmations[0].Offset
}

func (w *web) messages(topic string) []string {
	w.Helper()
	got, err := readPolled(w.want(200, "GET", topic+"/messages?consumer_id=1&count=1000", nil).body)
	if err != nil {
		w.Fatal(err)
	}
	return got.Payloads()
}

// A send returns 201 with its durability and one confirmation, and a poll returns the message.
func TestG01Produce(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	r := h.want(201, "POST", topic+"/messages", produce("hello"))
	if d := r.header.Get("Iggy-Durability"); d != "persisted" || r.confirmed() != 0 {
		t.Errorf("durability %q, %s", d, r.body)
	}
	if got := h.messages(topic); !slices.Equal(got, []string{"hello"}) {
		t.Errorf("got %q", got)
	}
}

// Concurrent sends by one user are all stored, and each gets its own confirmation.
func TestG02ProduceAtOnce(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	const count = 100
	confirmed := make([]string, count)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			for j := range count / 20 {
				payload := fmt.Sprintf("%d %d", i, j)
				at := h.want(201, "POST", topic+"/messages", produce(payload)).confirmed()
				mu.Lock()
				confirmed[at] = payload
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if got := h.messages(topic); !slices.Equal(got, confirmed) {
		t.Errorf("got %q, confirmed were %q", got, confirmed)
	}
}

// Committing an offset returns 204, fetching it 200, deleting it 204, and fetching it again 404.
func TestG03Offsets(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	h.want(201, "POST", topic+"/messages", produce("a"))
	h.want(204, "PUT", topic+"/consumer-offsets", object{"consumer_id": 7, "partition_id": 0, "offset": 0})
	var got Offset
	h.want(200, "GET", topic+"/consumer-offsets?consumer_id=7&partition_id=0", nil).read(&got)
	if got != (Offset{}) {
		t.Errorf("got %+v", got)
	}
	h.want(204, "DELETE", topic+"/consumer-offsets/7?partition_id=0", nil)
	h.want(404, "GET", topic+"/consumer-offsets?consumer_id=7&partition_id=0", nil)
}

// soon demands that a refusal does not wait for the time that a write may take.
func soon(t *testing.T, f func()) {
	t.Helper()
	start := time.Now()
	if f(); time.Since(start) > 5*time.Second {
		speed.Missed(t, "it took %s", time.Since(start))
	}
}

// Deleting an offset that was never committed fails immediately with 404.
func TestG04DeleteUnknownOffset(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	soon(t, func() {
		h.want(404, "DELETE", topic+"/consumer-offsets/7?partition_id=0", nil).refuses(wire.ErrConsumerOffsetNotFound)
	})
}

// Committing an offset beyond the end of the log fails immediately with 400.
func TestG05StoreBeyondEnd(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	h.want(201, "POST", topic+"/messages", produce("a"))
	soon(t, func() {
		h.want(400, "PUT", topic+"/consumer-offsets", object{"consumer_id": 7, "partition_id": 0, "offset": 1}).refuses(wire.ErrInvalidOffset)
	})
}

// An oversized body gets 413, and the connection is closed.
func TestG06LargeBody(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	empty, err := json.Marshal(produce(""))
	if err != nil {
		t.Fatal(err)
	}
	for size, status := range map[int]int{2_000_000: 201, 2_000_001: 413} {
		body := bytes.Replace(empty, []byte(`"payload":"`), []byte(`"payload":"`+strings.Repeat("AAAA", (size-len(empty))/4)), 1)
		body = append(body, bytes.Repeat([]byte(" "), size-len(body))...)
		if r := h.want(status, "POST", topic+"/messages", body); r.closes != (status == 413) {
			t.Errorf("%d bytes: the connection is closed: %t", size, r.closes)
		}
	}
}

// With ack=none the response is 202 without a durability guarantee, and the message appears shortly after.
func TestG07NoAcknowledgement(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	r := h.want(202, "POST", topic+"/messages?ack=none", produce("hello"))
	if d := r.header.Get("Iggy-Durability"); d != "none" || len(r.body) != 0 {
		t.Errorf("durability %q, body %q", d, r.body)
	}
	(&Session{T: t}).Eventually("the message", func() bool { return slices.Equal(h.messages(topic), []string{"hello"}) })
}

// newUser makes a user without permissions.
func (w *web) newUser() Login {
	w.Helper()
	l := Login{Username: unique("user"), Password: "secret"}
	w.want(200, "POST", "/users", object{"username": l.Username, "password": l.Password, "status": "active", "permissions": nil})
	return l
}

// Reads and sends return 403 without permissions, and 200 and 201 for root. Both users can list the cluster's nodes.
func TestG08Rights(t *testing.T) {
	h := overHTTP(t)
	topic := h.newTopic()
	for who, status := range map[*web][3]int{h: {200, 201, 200}, h.as(h.newUser()): {403, 403, 200}} {
		who.want(status[0], "GET", topic, nil)
		who.want(status[1], "POST", topic+"/messages", produce("a"))
		who.want(status[2], "GET", "/cluster/metadata", nil)
	}
}

// A refresh returns a new token, and the old one stays valid. An invalid token gets 401.
func TestG09Refresh(t *testing.T) {
	h := overHTTP(t)
	old := h.token
	var identity struct {
		Access struct{ Token string } `json:"access_token"`
	}
	h.want(200, "POST", "/users/refresh-token", object{"token": old}).read(&identity)
	for _, h.token = range []string{old, identity.Access.Token} {
		h.want(200, "GET", "/streams", nil)
	}
	for _, garbage := range []string{"", "garbage", old + "x"} {
		h.want(401, "POST", "/users/refresh-token", object{"token": garbage})
	}
}

// A denied read or change returns 403 with error id 41 and code unauthorized.
func TestG10Denied(t *testing.T) {
	h := overHTTP(t)
	user := h.as(h.newUser())
	user.want(403, "GET", "/streams", nil).refuses(wire.ErrUnauthorized)
	user.want(403, "POST", "/streams", object{"name": unique("stream")}).refuses(wire.ErrUnauthorized)
}

// Deleting root fails with 400 and error id 48. Changing its permissions fails with 400 and error id 49.
func TestG11Root(t *testing.T) {
	h := overHTTP(t)
	h.want(400, "DELETE", "/users/0", nil).refuses(48)
	h.want(400, "PUT", "/users/0/permissions", object{"permissions": nil}).refuses(49)
}

// Creating a stream returns 200 and an id, fetching it returns 200, and sending to its topic returns 201.
func TestG12Stream(t *testing.T) {
	h := overHTTP(t)
	name := unique("stream")
	var made, got Stream
	h.want(200, "POST", "/streams", object{"name": name}).read(&made)
	h.want(200, "GET", fmt.Sprintf("/streams/%d", made.ID), nil).read(&got)
	if got.ID != made.ID || got.Name != name {
		t.Errorf("made %+v, got %+v", made, got)
	}
	h.want(201, "POST", h.newTopic()+"/messages", produce("a"))
}

// /users/me returns the caller. /ping needs no authentication, but /metrics does.
func TestG13OwnAccount(t *testing.T) {
	h := overHTTP(t)
	l := h.newUser()
	var me User
	h.as(l).want(200, "GET", "/users/me", nil).read(&me)
	if me.Username != l.Username {
		t.Errorf("got %+v", me)
	}
	nobody := h.as(Login{})
	if r := nobody.want(200, "GET", "/ping", nil); string(r.body) != "pong" {
		t.Errorf("got %q", r.body)
	}
	nobody.want(401, "GET", "/metrics", nil)
	h.want(200, "GET", "/metrics", nil)
}

// Creating a token returns 200, and tokens are listed in name order.
func TestG14Tokens(t *testing.T) {
	h := overHTTP(t)
	user := h.as(h.newUser())
	for _, name := range []string{"ccc", "aaa", "bbb"} {
		var made struct{ Token string }
		if user.want(200, "POST", "/personal-access-tokens", object{"name": name, "expiry": 0}).read(&made); made.Token == "" {
			t.Error("there is no token")
		}
	}
	var got []Token
	user.want(200, "GET", "/personal-access-tokens", nil).read(&got)
	if !slices.Equal(got, []Token{{Name: "aaa"}, {Name: "bbb"}, {Name: "ccc"}}) {
		t.Errorf("got %+v", got)
	}
}

func passwords(current, next string) object {
	return object{"current_password": current, "new_password": next}
}

// Changing one's own password returns 204 if the current password is correct, otherwise 400 with error id 42.
func TestG15OwnPassword(t *testing.T) {
	h := overHTTP(t)
	l := h.newUser()
	user := h.as(l)
	user.want(400, "PUT", "/users/me/password", passwords("wrong", "another")).refuses(42)
	user.want(204, "PUT", "/users/me/password", passwords(l.Password, "another"))
	h.want(400, "POST", "/users/login", object{"username": l.Username, "password": l.Password}).refuses(42)
	h.want(200, "POST", "/users/login", object{"username": l.Username, "password": "another"})
}

// A wrong current password is also refused for an administrator. An unknown user gives 404.
func TestG16PasswordOfOthers(t *testing.T) {
	h := overHTTP(t)
	l := h.newUser()
	h.want(400, "PUT", "/users/"+l.Username+"/password", passwords("wrong", "another")).refuses(wire.ErrInvalidCredentials)
	h.want(404, "PUT", "/users/"+unique("nobody")+"/password", passwords("wrong", "another")).refuses(wire.ErrResourceNotFound)
	h.want(204, "PUT", "/users/"+l.Username+"/password", passwords(l.Password, "another"))
}

// With TLS, a ping succeeds over HTTP/2.
func TestG17TLS(t *testing.T) {
	t.Parallel()
	cert := newCertificate(t)
	node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.HTTP.TLS = cert.TLS }))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: cert.roots}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	r, err := (&http.Client{Transport: transport, Timeout: patience}).Get("https://" + node.Bound().HTTP + "/ping")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	if b, err := io.ReadAll(r.Body); err != nil || string(b) != "pong" || r.ProtoMajor != 2 {
		t.Errorf("%s: %q (%v)", r.Proto, b, err)
	}
}

// twoNodes have an address of their own for clients on this machine.
func twoNodes(t *testing.T) *harness.Cluster {
	t.Helper()
	t.Parallel()
	return harness.New(t, harness.Options{
		Nodes: 2, HTTP: true, Network: "127.0.0.0/8", NetworkHost: "localhost", Heartbeat: harness.StableHeartbeat,
	})
}

// Cluster metadata lists both nodes, with the addresses advertised for the client's network.
func TestG22Roster(t *testing.T) {
	c := twoNodes(t)
	for _, n := range c.Nodes() {
		var got Cluster
		(&web{T: t}).at(n.HTTPAddr(), root()).want(200, "GET", "/cluster/metadata", nil).read(&got)
		slices.SortFunc(got.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
		if len(got.Nodes) != 2 {
			t.Fatalf("got %+v", got)
		}
		for i, told := range got.Nodes {
			at := fmt.Sprintf("127.0.0.1:%d", told.Endpoints["http"])
			if told.Name != harness.NodeName(i) || told.IP != "localhost" || at != c.Node(i).HTTPAddr() {
				t.Errorf("node %d is told as %+v", i, told)
			}
		}
	}
}

// A linearizable read is redirected to the leader, at the address advertised for the client's network.
func TestG23LinearizableRead(t *testing.T) {
	c := twoNodes(t)
	leader, err := c.MetadataLeader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	follower := (&web{T: t}).at(c.Node(1-leader).HTTPAddr(), root())
	follower.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	r := follower.want(307, "GET", "/streams?consistency=linearizable", nil)
	want := strings.Replace(c.Node(leader).HTTPAddr(), "127.0.0.1", "http://localhost", 1) + "/streams?consistency=linearizable"
	if got := r.header.Get("Location"); got != want {
		t.Errorf("sent to %s, want %s", got, want)
	}
}
