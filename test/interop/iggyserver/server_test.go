package iggyserver

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

var httpClient = &http.Client{Timeout: time.Minute}

// node is a server of either kind, whose root user is iggy with the password iggy.
type node struct {
	t        *testing.T
	tcp, url string
	token    string
}

func startIggy(t *testing.T) *node {
	n := &node{t: t, tcp: testport.Reserve(t)}
	httpAddress := testport.Reserve(t)
	n.url = "http://" + httpAddress
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), *iggyServer)
	cmd.Dir = t.TempDir()
	cmd.Stdout = &log
	cmd.Stderr = &log
	cmd.Env = []string{
		"IGGY_PATH=data", "IGGY_TCP_ADDRESS=" + n.tcp, "IGGY_HTTP_ADDRESS=" + httpAddress, "IGGY_QUIC_ENABLED=false",
		"IGGY_WEBSOCKET_ENABLED=false", "IGGY_ROOT_USERNAME=iggy", "IGGY_ROOT_PASSWORD=iggy", "IGGY_SHARDING_PIN_CORES=false",
		"IGGY_SHARDING_CPU_ALLOCATION=1", "IGGY_MEMORY_POOL_SIZE=512 MiB",
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test has killed it
		if t.Failed() {
			t.Logf("the end of Iggy's log:\n%s", log.Bytes()[max(0, log.Len()-3000):])
		}
	})
	testwait.For(t, "Iggy's HTTP listener", func() bool {
		status, _, err := n.try("GET /ping", "")
		return err == nil && status == http.StatusOK
	})
	return n.loggedIn("/users/login", `{"username":"iggy","password":"iggy"}`)
}

func (n *node) connectionString() string { return "iggy://iggy:iggy@" + n.tcp }

// loggedIn returns the node as another user sees it.
func (n node) loggedIn(path, credentials string) *node {
	n.t.Helper()
	var reply struct {
		Access struct{ Token string } `json:"access_token"`
	}
	n.decode(n.do("POST "+path, credentials), &reply)
	n.token = reply.Access.Token
	return &n
}

// try sends a request, which is a method and a path.
func (n *node) try(request, body string) (status int, reply []byte, err error) {
	method, path, _ := strings.Cut(request, " ")
	q, err := http.NewRequestWithContext(n.t.Context(), method, n.url+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	q.Header.Set("Authorization", "Bearer "+n.token)
	response, err := httpClient.Do(q)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	reply, err = io.ReadAll(response.Body)
	return response.StatusCode, reply, err
}

// do is try for a request that must succeed.
func (n *node) do(request, body string) []byte {
	n.t.Helper()
	status, reply, err := n.try(request, body)
	if err != nil || status >= http.StatusMultipleChoices {
		n.t.Fatalf("%s: status %d, %v: %s", request, status, err, reply)
	}
	return reply
}

func (n *node) decode(reply []byte, into any) {
	n.t.Helper()
	d := json.NewDecoder(bytes.NewReader(reply))
	d.UseNumber() // ids have 128 bits
	if err := d.Decode(into); err != nil {
		n.t.Fatalf("%v: %s", err, reply)
	}
}

// commitAsMember commits an offset of a consumer group in partition 0 of shop/orders, which HTTP cannot do.
func (n *node) commitAsMember(group string, offset uint64) {
	n.t.Helper()
	s := fleet.NewLeasedSession(n.t)
	var link *fleet.Raw
	var login fleet.Answer
	for _, protocol := range []wire.Version{12290, 12291} {
		link = fleet.DialAt(n.t, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(n.tcp)))
		version := wire.ClientVersion{Protocol: protocol, SDKName: "test", SDKVersion: "1"}.Append(nil)
		login = s.Exchange(link, s.Frame(wire.OpRegister, 0, slices.Concat(version, s.Secret[:], []byte(fleet.RootCredentials))))
		if login.Eviction != wire.EvictIncompatibleProtocol {
			break
		}
	}
	defer link.Conn.Close()
	payload, err := login.Payload()
	var reply wire.LoginReply
	if err != nil || reply.Decode(payload) != nil {
		n.t.Fatalf("login: %v, %x", err, payload)
	}
	s.Session = reply.Session

	stream, topic := wire.Name("shop"), wire.Name("orders")
	join := &wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: wire.Name(group)}
	s.Must(link, join)
	route := s.Route(link, stream, topic)
	context := command.Context{Incarnation: route.Incarnation, MetadataPosition: route.MetadataPosition}
	poll := fleet.PollRequest(stream, topic, 0, 0, 1)
	poll.Consumer = wire.GroupConsumer(join.Group)
	testwait.For(n.t, "the assignment of the partition", func() bool { // Iggy makes it after the join
		polled, err := s.Exchange(link, fleet.WithContext(s.RequestFrame(poll), context)).Payload()
		if err != nil || binary.LittleEndian.Uint32(polled) == wire.PollResync {
			return false
		}
		context.OwnerGeneration = binary.LittleEndian.Uint64(polled[24:])
		return true
	})
	commit := s.RequestFrame(&wire.StoreConsumerOffset{
		Consumer: wire.GroupConsumer(join.Group), Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: offset,
		Ack: wire.AckQuorum,
	})
	if _, err := s.Exchange(link, fleet.WithContext(commit, context)).Payload(); err != nil {
		n.t.Fatalf("commit of group %s: %v", group, err)
	}
	s.Must(link, (*wire.LeaveConsumerGroup)(join))
	s.Must(link, &wire.LogoutUser{})
}

// object is a JSON object.
type object map[string]any

// fields formats some of its fields.
func (o object) fields(names ...string) (text string) {
	for _, name := range names {
		value, found := o[name]
		if !found {
			panic(fmt.Sprintf("no field %q in %v", name, o))
		}
		text += fmt.Sprintf(" %s=%v", name, value)
	}
	return text
}
