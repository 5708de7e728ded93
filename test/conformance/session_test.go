package conformance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// patience bounds a command, and whatever a row waits for.
const patience = time.Minute

// tools are the kinds of clients, in the order of the table.
var tools = []struct {
	name, transport string
	dial            func(context.Context, Login) (Tool, error)
	program         *program // nil = it needs none
}{
	{"go", "tcp", dialGo, nil},
	{"python", "tcp", dialPython, python},
	{"rust", "tcp", rust.dialTool, rust},
	{"python012", "tcp", dialPython012, python012},
	{"rust012", "tcp", rust012.dialTool, rust012},
	{"http", "http", dialHTTP, nil},
	{"cli", "tcp", dialCLI, nil},
}

// speaks012 reports whether a tool is a client of protocol 0.12.
func speaks012(tool string) bool { return strings.HasSuffix(tool, "012") }

// needs skips a test if the program of a tool is not installed.
func needs(t *testing.T, tool string) {
	t.Helper()
	for _, k := range tools {
		if k.name == tool {
			k.program.skipIfMissing(t)
		}
	}
}

// Session is a tool that is connected for a row. A command that fails ends the row, see [Session.Refused], and one that the
// tool cannot do skips it.
type Session struct {
	*testing.T
	tool, transport string
	at              server.Bound
	client          Tool
	refusal         []wire.ErrorCode
	noRouting       bool
	vacant          *vacantNode // the session's node, if it is to hold no replica
}

// eachTool runs a row for every tool.
func eachTool(t *testing.T, row func(t *testing.T, tool string)) {
	t.Helper()
	t.Parallel()
	for _, tool := range tools {
		t.Run(tool.name, func(t *testing.T) {
			needs(t, tool.name)
			skipRepetition(t, tool.name)
			t.Parallel()
			row(t, tool.name)
		})
	}
}

// everything is what `make conformance` asks for, and takes too long for every change.
var everything = os.Getenv("WHIPPET_CONFORMANCE") == "all"

// each runs a row for every tool, as root, on a node that rows share: it makes its own streams, and counts nothing else. With
// everything it also runs on one of three nodes, where primaries are spread. See [eachOnVacantNode] for a third place.
func each(t *testing.T, row func(*Session)) {
	t.Helper()
	eachTool(t, func(t *testing.T, tool string) {
		if eachOnVacantNode(t, tool, row); withoutReplicas {
			return
		}
		row(connect(t, tool, shared(t), root()))
		if everything {
			nodes := sharedCluster(t)
			row(connect(t, tool, nodes[int(names.Add(1))%len(nodes)], root()))
		}
	})
}

// eachAlone is the same on a fresh node for each tool.
func eachAlone(t *testing.T, row func(*Session, *whippettest.Server), options ...whippettest.Option) {
	t.Helper()
	eachTool(t, func(t *testing.T, tool string) {
		node := whippettest.Start(t, options...)
		row(connect(t, tool, node.Bound(), root()), node)
	})
}

func root() Login { return Login{Username: whippettest.Username, Password: whippettest.Password} }

// connect connects a tool, over its usual transport unless the login names one. It is closed with the test.
func connect(t *testing.T, tool string, at server.Bound, l Login) *Session {
	t.Helper()
	s, err := dial(t, tool, at, l)
	if err != nil {
		t.Fatalf("connect %s: %v", tool, err)
	}
	return s
}

func dial(t *testing.T, tool string, at server.Bound, l Login) (*Session, error) {
	t.Helper()
	needs(t, tool)
	for _, k := range tools {
		if k.name != tool {
			continue
		}
		if l.Transport == "" {
			l.Transport = k.transport
		}
		l.Address = map[string]string{"tcp": at.TCP, "quic": at.QUIC, "websocket": at.WebSocket, "http": at.HTTP}[l.Transport]
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		client, err := k.dial(ctx, l)
		if why := Unsupported(""); errors.As(err, &why) {
			t.Skip(why)
		}
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = client.Close() })
		return &Session{T: t, tool: tool, transport: l.Transport, at: at, client: client, noRouting: l.NoRouting}, nil
	}
	return nil, fmt.Errorf("no tool is called %q", tool)
}

// As connects the same tool to the same node once more. With [Session.Refused] it demands that the login fails, and gives nil.
func (s *Session) As(l Login) *Session {
	s.Helper()
	if l.Transport == "" {
		l.Transport = s.transport
	}
	l.NoRouting = s.noRouting
	other, err := dial(s.T, s.tool, s.at, l)
	if s.judge("login", err); other != nil {
		other.vacant = s.vacant
	}
	return other
}

// in is the session for a sub-test.
func (s *Session) in(t *testing.T) *Session {
	r := *s
	r.T = t
	return &r
}

// Refused demands that the next command, which is called on the result, fails with one of these codes.
func (s *Session) Refused(codes ...wire.ErrorCode) *Session {
	r := *s
	r.refusal = codes
	return &r
}

// Do carries out a command, see [Tool.Do].
func (s *Session) Do(command string, args Args, reply any) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	err := s.client.Do(ctx, command, args, reply)
	if s.judge(command, err); err == nil && s.vacant != nil && (command == "create_topic" || command == "create_partitions") {
		s.vacant.moveReplicasAway(s, args.Stream, args.Topic)
	}
}

func (s *Session) judge(command string, err error) {
	s.Helper()
	if why := Unsupported(""); errors.As(err, &why) {
		s.Skip(why)
	}
	if s.refusal == nil {
		if err != nil {
			s.Fatalf("%s: %v", command, err)
		}
		return
	}
	if own := Declined(""); errors.As(err, &own) {
		return
	}
	for _, code := range s.refusal {
		if errors.Is(err, code) {
			return
		}
	}
	s.Errorf("%s: got %v, want %v", command, err, s.refusal)
}

// Is compares a result with what is promised, as JSON: no list is as good as an empty one.
func (s *Session) Is(what string, got, want any) {
	s.Helper()
	g, err := json.Marshal(got)
	w, err2 := json.Marshal(want)
	if err := errors.Join(err, err2); err != nil {
		s.Fatal(err)
	}
	if !bytes.Equal(g, w) {
		s.Errorf("%s: got %.1000s, want %.1000s", what, g, w)
	}
}

// Eventually waits for an effect that no reply confirms.
func (s *Session) Eventually(what string, ok func() bool) {
	s.Helper()
	testwait.Slow.For(s, what, ok)
}

// Restart restarts a node and signs in again. It waits until the node is ready: clients can sign in before all partitions are open, and
// figures lack those that are not.
func (s *Session) Restart(node *whippettest.Server) *Session {
	s.Helper()
	node.Restart()
	s.Eventually("the node to be ready", func() bool {
		reply, err := http.Get(node.URL() + "/readyz")
		if err != nil {
			return false
		}
		defer reply.Body.Close()
		return reply.StatusCode == http.StatusOK
	})
	return connect(s.T, s.tool, node.Bound(), root())
}

var names atomic.Uint32 // rows share nodes

// unique makes a name that no other row has.
func unique(kind string) string { return fmt.Sprintf("%s-%d", kind, names.Add(1)) }

// NewStream makes a stream of the row's own.
func (s *Session) NewStream() (stream string) {
	s.Helper()
	stream = unique("stream")
	s.CreateStream(stream)
	return stream
}

// NewTopic makes a topic in a stream of its own.
func (s *Session) NewTopic(partitions uint32) (stream, topic string) {
	s.Helper()
	stream, topic = s.NewStream(), "events"
	s.CreateTopic(stream, topic, partitions, nil)
	return stream, topic
}

// NewUser makes a user with these permissions, which may be nil.
func (s *Session) NewUser(p *Permissions) Login {
	s.Helper()
	l := Login{Username: unique("user"), Password: "secret"}
	s.CreateUser(l.Username, l.Password, "active", p)
	return l
}

// Me is the number of the user that is signed in.
func (s *Session) Me() uint32 {
	s.Helper()
	if s.tool == "http" { // its requests have no connection that could be asked for
		return s.GetUser("me").ID
	}
	return *s.GetMe().User
}

// The commands.

func (s *Session) Ping() { s.Helper(); s.Do("ping", Args{}, nil) }

func (s *Session) GetStats() (r Stats) { s.Helper(); s.Do("get_stats", Args{}, &r); return r }

func (s *Session) GetMe() (r Client) { s.Helper(); s.Do("get_me", Args{}, &r); return r }

func (s *Session) GetClient(id uint32) (r *Client) {
	s.Helper()
	s.Do("get_client", Args{Client: id}, &r)
	return r
}

func (s *Session) GetClients() (r []Client) { s.Helper(); s.Do("get_clients", Args{}, &r); return r }

func (s *Session) GetClusterMetadata() (r Cluster) {
	s.Helper()
	s.Do("get_cluster_metadata", Args{}, &r)
	return r
}

var snapshots sync.Mutex // a node makes one at a time and refuses others, and rows share nodes

// GetSnapshot gives a zip with everything.
func (s *Session) GetSnapshot() (zip []byte) {
	s.Helper()
	snapshots.Lock()
	defer snapshots.Unlock()
	s.Do("get_snapshot", Args{}, &zip)
	return zip
}

func (s *Session) DescribeOptions(scope string) (r []OptionSpec) {
	s.Helper()
	s.Do("describe_options", Args{Scope: scope}, &r)
	return r
}

// Raw sends any command by its code, through the tool's own function for that.
func (s *Session) Raw(code uint32, payload []byte) (answer []byte) {
	s.Helper()
	s.Do("raw", Args{Code: code, Payload: payload}, &answer)
	return answer
}

// Login signs the connection in again.
func (s *Session) Login(username, password string) {
	s.Helper()
	s.Do("login_user", Args{User: username, Password: password}, nil)
}

func (s *Session) Logout() { s.Helper(); s.Do("logout_user", Args{}, nil) }

func (s *Session) CreateStream(stream string) (r *Stream) {
	s.Helper()
	s.Do("create_stream", Args{Stream: stream}, &r)
	return r
}

func (s *Session) GetStream(stream ID) (r *Stream) {
	s.Helper()
	s.Do("get_stream", Args{Stream: stream}, &r)
	return r
}

func (s *Session) GetStreams() (r []Stream) { s.Helper(); s.Do("get_streams", Args{}, &r); return r }

func (s *Session) UpdateStream(stream ID, name string) {
	s.Helper()
	s.Do("update_stream", Args{Stream: stream, Name: name}, nil)
}

func (s *Session) DeleteStream(stream ID) {
	s.Helper()
	s.Do("delete_stream", Args{Stream: stream}, nil)
}
func (s *Session) PurgeStream(stream ID) { s.Helper(); s.Do("purge_stream", Args{Stream: stream}, nil) }

func (s *Session) CreateTopic(stream ID, topic string, partitions uint32, options map[string]string) (r *Topic) {
	s.Helper()
	s.Do("create_topic", Args{Stream: stream, Topic: topic, Count: partitions, Options: options}, &r)
	return r
}

func (s *Session) GetTopic(stream, topic ID) (r *Topic) {
	s.Helper()
	s.Do("get_topic", Args{Stream: stream, Topic: topic}, &r)
	return r
}

func (s *Session) GetTopics(stream ID) (r []Topic) {
	s.Helper()
	s.Do("get_topics", Args{Stream: stream}, &r)
	return r
}

// UpdateTopic renames a topic and changes the options that are given.
func (s *Session) UpdateTopic(stream, topic ID, name string, options map[string]string) {
	s.Helper()
	s.Do("update_topic", Args{Stream: stream, Topic: topic, Name: name, Options: options}, nil)
}

func (s *Session) DeleteTopic(stream, topic ID) {
	s.Helper()
	s.Do("delete_topic", Args{Stream: stream, Topic: topic}, nil)
}

func (s *Session) PurgeTopic(stream, topic ID) {
	s.Helper()
	s.Do("purge_topic", Args{Stream: stream, Topic: topic}, nil)
}

func (s *Session) CreatePartitions(stream, topic ID, count uint32) {
	s.Helper()
	s.Do("create_partitions", Args{Stream: stream, Topic: topic, Count: count}, nil)
}

func (s *Session) DeletePartitions(stream, topic ID, count uint32) {
	s.Helper()
	s.Do("delete_partitions", Args{Stream: stream, Topic: topic, Count: count}, nil)
}

func (s *Session) DeleteSegments(stream, topic ID, partition, count uint32) {
	s.Helper()
	s.Do("delete_segments", Args{Stream: stream, Topic: topic, Partition: partition, Count: count}, nil)
}

func (s *Session) Flush(stream, topic ID, partition uint32) {
	s.Helper()
	s.Do("flush_unsaved_buffer", Args{Stream: stream, Topic: topic, Partition: partition}, nil)
}

// Send appends messages to a partition.
func (s *Session) Send(stream, topic ID, partition uint32, messages ...Message) Confirmation {
	s.Helper()
	return s.SendTo(stream, topic, Partitioning{Kind: "partition", ID: partition}, messages...)
}

func (s *Session) SendTo(stream, topic ID, to Partitioning, messages ...Message) (r Confirmation) {
	s.Helper()
	s.Do("send_messages", Args{Stream: stream, Topic: topic, Partitioning: &to, Messages: messages}, &r)
	return r
}

// Texts makes messages.
func Texts(payloads ...string) []Message {
	out := make([]Message, len(payloads))
	for i, p := range payloads {
		out[i].Payload = []byte(p)
	}
	return out
}

// Read polls as the consumer 0 and stores nothing.
func (s *Session) Read(stream, topic ID, partition uint32, from Strategy, count uint32) Polled {
	s.Helper()
	return s.Poll(Args{Stream: stream, Topic: topic, Partition: partition, Strategy: &from, Count: count})
}

// Poll polls, as the consumer 0 unless the arguments name one.
func (s *Session) Poll(args Args) (r Polled) {
	s.Helper()
	if args.Consumer == nil {
		args.Consumer = &Consumer{Kind: "consumer", ID: uint32(0)}
	}
	s.Do("poll_messages", args, &r)
	return r
}

// Payloads are those of the messages.
func (p Polled) Payloads() []string {
	out := []string{}
	for _, m := range p.Messages {
		out = append(out, string(m.Payload))
	}
	return out
}

func (s *Session) StoreOffset(c Consumer, stream, topic ID, partition uint32, offset uint64) {
	s.Helper()
	s.Do("store_consumer_offset", Args{Consumer: &c, Stream: stream, Topic: topic, Partition: partition, Offset: offset}, nil)
}

func (s *Session) GetOffset(c Consumer, stream, topic ID, partition uint32) (r *Offset) {
	s.Helper()
	s.Do("get_consumer_offset", Args{Consumer: &c, Stream: stream, Topic: topic, Partition: partition}, &r)
	return r
}

func (s *Session) DeleteOffset(c Consumer, stream, topic ID, partition uint32) {
	s.Helper()
	s.Do("delete_consumer_offset", Args{Consumer: &c, Stream: stream, Topic: topic, Partition: partition}, nil)
}

func (s *Session) CreateGroup(stream, topic ID, group string) (r *Group) {
	s.Helper()
	s.Do("create_consumer_group", Args{Stream: stream, Topic: topic, Group: group}, &r)
	return r
}

func (s *Session) GetGroup(stream, topic, group ID) (r *Group) {
	s.Helper()
	s.Do("get_consumer_group", Args{Stream: stream, Topic: topic, Group: group}, &r)
	return r
}

func (s *Session) GetGroups(stream, topic ID) (r []Group) {
	s.Helper()
	s.Do("get_consumer_groups", Args{Stream: stream, Topic: topic}, &r)
	return r
}

func (s *Session) DeleteGroup(stream, topic, group ID) {
	s.Helper()
	s.Do("delete_consumer_group", Args{Stream: stream, Topic: topic, Group: group}, nil)
}

func (s *Session) JoinGroup(stream, topic, group ID) {
	s.Helper()
	s.Do("join_consumer_group", Args{Stream: stream, Topic: topic, Group: group}, nil)
}

func (s *Session) LeaveGroup(stream, topic, group ID) {
	s.Helper()
	s.Do("leave_consumer_group", Args{Stream: stream, Topic: topic, Group: group}, nil)
}

func (s *Session) GetUser(user ID) (r *User) {
	s.Helper()
	s.Do("get_user", Args{User: user}, &r)
	return r
}
func (s *Session) GetUsers() (r []User) { s.Helper(); s.Do("get_users", Args{}, &r); return r }

func (s *Session) CreateUser(user, password, status string, p *Permissions) (r *User) {
	s.Helper()
	s.Do("create_user", Args{User: user, Password: password, Status: status, Permissions: p}, &r)
	return r
}

// UpdateUser changes what is not empty.
func (s *Session) UpdateUser(user ID, name, status string) {
	s.Helper()
	s.Do("update_user", Args{User: user, Name: name, Status: status}, nil)
}

func (s *Session) DeleteUser(user ID) { s.Helper(); s.Do("delete_user", Args{User: user}, nil) }

func (s *Session) UpdatePermissions(user ID, p *Permissions) {
	s.Helper()
	s.Do("update_permissions", Args{User: user, Permissions: p}, nil)
}

func (s *Session) ChangePassword(user ID, current, next string) {
	s.Helper()
	s.Do("change_password", Args{User: user, Password: current, NewPassword: next}, nil)
}

func (s *Session) GetTokens() (r []Token) {
	s.Helper()
	s.Do("get_personal_access_tokens", Args{}, &r)
	return r
}

// CreateToken gives the secret of a new token. Expiry is in microseconds; 0 = never.
func (s *Session) CreateToken(name string, expiry uint64) string {
	s.Helper()
	var r struct {
		Token string `json:"token"`
	}
	s.Do("create_personal_access_token", Args{Name: name, Expiry: expiry}, &r)
	return r.Token
}

func (s *Session) DeleteToken(name string) {
	s.Helper()
	s.Do("delete_personal_access_token", Args{Name: name}, nil)
}
