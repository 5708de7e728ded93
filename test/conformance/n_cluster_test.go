package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// trio is a cluster of three nodes that rows share, one at a time. Primaries stay where a row puts them.
var trio struct {
	mu      sync.Mutex
	cluster *harness.Cluster
}

// nodes is the cluster in a row.
type nodes struct {
	*harness.Cluster
	*Session
	stream, topic string // of three partitions; partition i has its primary on node i
}

// eachCluster runs a row for these tools, connected to node 0 of the cluster. Nodes that a row has stopped are started again before the
// next one.
func eachCluster(t *testing.T, names []string, row func(nodes)) {
	t.Helper()
	if !everything {
		t.Skip("rows that stop nodes of a cluster take minutes: make conformance")
	}
	onCluster(t, names, row)
}

// onCluster is eachCluster for a row that also runs outside `make conformance`.
func onCluster(t *testing.T, names []string, row func(nodes)) {
	t.Helper()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			needs(t, name)
			trio.mu.Lock()
			defer trio.mu.Unlock()
			c := wholeCluster(t)
			n := nodes{Cluster: c, Session: connect(t, name, server.Bound{TCP: c.Node(0).Addr()}, root())}
			n.stream, n.topic = n.NewTopic(3)
			if err := c.WaitTopic(t.Context(), wire.Name(n.stream), wire.Name(n.topic), 3); err != nil {
				t.Fatal(err)
			}
			c.MustPlace(t, wire.Name(n.stream), wire.Name(n.topic), 0, 1, 2)
			row(n)
		})
	}
}

var (
	ours       = []string{"go"}
	connecting = []string{"go", "python", "rust", "python012", "rust012"}
)

func wholeCluster(t *testing.T) *harness.Cluster {
	t.Helper()
	if trio.cluster == nil {
		dir, err := os.MkdirTemp("", "conformance-cluster")
		if err != nil {
			t.Fatal(err)
		}
		options := harness.Options{Nodes: 3, Dir: dir, Proxies: true}
		if !everything { // whose many kills would take too long
			options.Heartbeat = harness.StableHeartbeat
		}
		if trio.cluster, err = harness.Start(t.Context(), options); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range trio.cluster.Nodes() {
		if !n.Running() {
			must(t, n.Start())
		}
	}
	must(t, trio.cluster.WaitReady(t.Context(), patience))
	return trio.cluster
}

// closeTrio ends the cluster, after all rows.
func closeTrio() error {
	if trio.cluster == nil {
		return nil
	}
	return errors.Join(trio.cluster.Close(context.Background()), os.RemoveAll(trio.cluster.Options.Dir))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// on connects the tool to another node.
func (n nodes) on(node int, l Login) *Session {
	n.Helper()
	return connect(n.T, n.tool, server.Bound{TCP: n.Node(node).Addr()}, l)
}

// have waits until every node that runs gives the same messages of a partition, when it is asked itself.
func (n nodes) have(partition uint32, want []string) {
	n.Helper()
	for _, node := range n.Nodes() {
		if !node.Running() {
			continue
		}
		log, err := harness.ReadLog(n.Context(), node, wire.Name(n.stream), wire.Name(n.topic), partition, uint64(len(want)))
		must(n.T, err)
		got := make([]string, len(log))
		for i, m := range log {
			got[i] = string(m.Payload)
		}
		n.Is("messages on "+node.Name, got, want)
	}
}

// stored waits until a node that is asked itself knows an offset.
func (n nodes) stored(node *harness.Node, consumer string, partition uint32, want uint64) {
	n.Helper()
	harness.Eventually(n.T, patience, "the offset on "+node.Name, func(ctx context.Context) error {
		var got wire.OffsetReply
		err := node.Call(ctx, &wire.GetConsumerOffset{
			Consumer: wire.SingleConsumer(wire.Name(consumer)), Stream: wire.Name(n.stream), Topic: wire.Name(n.topic),
			Partition: wire.SomePartition(partition),
		}, &got)
		if err == nil && got.StoredOffset != want {
			return fmt.Errorf("it has %d, not %d", got.StoredOffset, want)
		}
		return err
	})
}

// again starts a node that was stopped, and waits until it serves.
func (n nodes) again(node int) {
	n.Helper()
	must(n.T, n.Node(node).Start())
	must(n.T, n.WaitReady(n.Context(), patience))
}

// segmentsOf gives the segment files of a node's partitions of the row's topic, by their path.
func (n nodes) segmentsOf(node int) map[string]string {
	n.Helper()
	root := filepath.Join(n.Node(node).Dir, "streams", fmt.Sprint(n.GetStream(n.stream).ID))
	out := map[string]string{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".log") {
			return err
		}
		b, err := os.ReadFile(filepath.Join(root, path))
		out[path] = string(b)
		return err
	})
	must(n.T, err)
	return out
}

// A partition's segments are byte-identical on all nodes.
func TestN01SameBytesEverywhere(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		for p := range uint32(3) {
			n.Send(n.stream, n.topic, p, Texts(numbered(50)...)...)
			n.have(p, numbered(50))
		}
		n.Eventually("the same files on all nodes", func() bool {
			a, b, c := n.segmentsOf(0), n.segmentsOf(1), n.segmentsOf(2)
			return len(a) == 3 && fmt.Sprint(a) == fmt.Sprint(b) && fmt.Sprint(a) == fmt.Sprint(c)
		})
	})
}

// An offset committed by a poll is replicated to all nodes.
func TestN02OffsetEverywhere(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		n.Send(n.stream, n.topic, 1, Texts("a", "b", "c")...)
		reader := &Consumer{"consumer", "reader"}
		n.Poll(Args{Stream: n.stream, Topic: n.topic, Partition: 1, Consumer: reader, Strategy: &next, Count: 2, AutoCommit: true})
		for _, node := range n.Nodes() {
			n.stored(node, "reader", 1, 1)
		}
	})
}

// Killing a follower loses no acknowledged data, and all nodes converge after it restarts.
func TestN03BackupIsKilled(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		want := numbered(20)
		n.Send(n.stream, n.topic, 0, Texts(want[:10]...)...)
		must(n.T, n.Node(2).Kill())
		n.Send(n.stream, n.topic, 0, Texts(want[10:]...)...)
		n.have(0, want)
		n.again(2)
		n.have(0, want)
	})
}

// When a primary is killed during sends, another node takes over and no acknowledged message is lost.
func TestN04PrimaryIsKilled(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		n.goesOn(n.stream, n.topic, 1, 200, func() { must(n.T, n.Node(1).Kill()) })
		if g, err := n.Primary(n.Context(), n.partition(1)); err != nil || g.Primary == 1 {
			n.Errorf("the primary is node %d (%v)", g.Primary, err)
		}
	})
}

// A committed offset survives the loss of a follower.
func TestN05OffsetSurvivesABackup(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		n.Send(n.stream, n.topic, 0, Texts("a", "b", "c")...)
		n.StoreOffset(Consumer{"consumer", "reader"}, n.stream, n.topic, 0, 2)
		must(n.T, n.Node(2).Kill())
		n.Is("offset", *n.GetOffset(Consumer{"consumer", "reader"}, n.stream, n.topic, 0), Offset{0, 2, 2})
		n.again(2)
		n.stored(n.Node(2), "reader", 0, 2)
	})
}

// wholeStops has all nodes end and start again.
func wholeStops(t *testing.T, end func(nodes) error) {
	t.Helper()
	eachCluster(t, ours, func(n nodes) {
		for p := range uint32(3) {
			n.Send(n.stream, n.topic, p, Texts(numbered(10)...)...)
		}
		must(n.T, end(n))
		for _, node := range n.Nodes() {
			must(n.T, node.Start())
		}
		must(n.T, n.WaitReady(n.Context(), patience))
		for p := range uint32(3) {
			n.have(p, numbered(10))
		}
		n.Is("next message", n.on(0, root()).Send(n.stream, n.topic, 0, Texts("more")...).Offset, uint64(10))
	})
}

// After all nodes are killed at once, all acknowledged data is served again.
func TestN06AllAreKilled(t *testing.T) {
	wholeStops(t, func(n nodes) error {
		return errors.Join(n.Node(0).Kill(), n.Node(1).Kill(), n.Node(2).Kill())
	})
}

// After a full cluster restart, all data is served again.
func TestN07AllRestart(t *testing.T) {
	wholeStops(t, func(n nodes) error { return n.StopAll(n.Context()) })
}

// A producer continues when its partition's primary dies, and is never asked to log in again.
func TestN08ClientOfADeadPrimary(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		n.goesOn(n.stream, n.topic, 2, 100, func() { must(n.T, n.Node(2).Kill()) })
	})
}

// leader and backup are nodes that lead the metadata and do not.
func (n nodes) leader() int {
	n.Helper()
	leader, err := n.MetadataLeader(n.Context())
	must(n.T, err)
	return leader
}

func (n nodes) backup() int { n.Helper(); return (n.leader() + 1) % 3 }

// members waits until every node says how many members the row's group has.
func (n nodes) members(want uint32) {
	n.Helper()
	for _, node := range n.Nodes() {
		harness.Eventually(n.T, patience, fmt.Sprintf("%d members on %s", want, node.Name), func(ctx context.Context) error {
			var g wire.GroupDetails
			request := &wire.GetConsumerGroup{Stream: wire.Name(n.stream), Topic: wire.Name(n.topic), Group: wire.Name(groupName)}
			if err := node.Call(ctx, request, &g); err != nil || g.MembersCount != want {
				return fmt.Errorf("%d: %w", g.MembersCount, errors.Join(err, harness.ErrNotYet))
			}
			return nil
		})
	}
}

// A session created at a follower works, is known to all nodes, and ends on all of them.
func TestN09LoginAtABackup(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		n.CreateGroup(n.stream, n.topic, groupName)
		s := n.on(n.backup(), root())
		s.JoinGroup(n.stream, n.topic, groupName)
		n.members(1)
		s.Logout()
		n.members(0)
	})
}

// A follower accepts token logins, and rejects wrong credentials with a fatal error.
func TestN10CredentialsAtABackup(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		backup := n.backup()
		token := n.CreateToken(unique("token"), 0)
		n.Is("user of the token", *n.on(backup, Login{Token: token}).GetMe().User, uint32(0))
		n.on(backup, root()).Refused(wire.ErrInvalidCredentials).As(Login{Username: "iggy", Password: "wrong"})
	})
}

// Login at a follower works while another node is down, and after the leader was killed.
func TestN11LoginWithoutANode(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		leader := n.leader()
		must(n.T, n.Node((leader+2)%3).Kill())
		n.on((leader+1)%3, root()).GetStreams()
		n.again((leader + 2) % 3)
		must(n.T, n.Node(leader).Kill())
		n.on((leader+1)%3, root()).GetStreams()
	})
}

// An Iggy client that connects to a follower with automatic login moves to the leader.
func TestN12SessionSettlesOnTheLeader(t *testing.T) {
	eachCluster(t, []string{"python", "rust"}, func(n nodes) {
		leader := n.leader()
		me := n.on((leader+1)%3, root()).GetMe()
		var there wire.ClientDetails
		must(n.T, n.Node(leader).Call(n.Context(), &wire.GetClient{ClientID: me.ID}, &there))
		n.Is("client at the leader", there.Address, me.Address)
	})
}

// overRestart has a connection to one node that speaks frame by frame, made a stream with it, and restarts the node that leads.
func overRestart(t *testing.T, then func(n nodes, r *harness.Raw, frame []byte, answer *harness.Answer)) {
	t.Helper()
	eachCluster(t, ours, func(n nodes) {
		leader := n.leader()
		r, err := harness.LoginRaw(n.Context(), n.Node((leader+1)%3).Direct())
		must(n.T, err)
		defer r.Close()
		frame := r.Frame(&wire.CreateStream{Name: unique("once")})
		answer, err := r.Exchange(n.Context(), frame)
		must(n.T, err)
		must(n.T, n.Node(leader).Kill())
		n.again(leader)
		then(n, r, frame, answer)
	})
}

// A request retried after a leader restart gets its original response and is not applied again.
func TestN13RepeatedAfterARestart(t *testing.T) {
	overRestart(t, func(n nodes, r *harness.Raw, frame []byte, before *harness.Answer) {
		after, err := r.Exchange(n.Context(), frame)
		must(n.T, err)
		if _, err := after.Payload(); err != nil || !bytes.Equal(after.Body, before.Body) {
			n.Errorf("got %+v (%v), before %+v", after, err, before)
		}
	})
}

// After a leader restart, a session's next request is accepted.
func TestN14NextAfterARestart(t *testing.T) {
	overRestart(t, func(n nodes, r *harness.Raw, _ []byte, _ *harness.Answer) {
		must(n.T, r.Call(n.Context(), &wire.CreateStream{Name: unique("next")}, nil))
	})
}

// frames has a connection to a node of its own that speaks frame by frame.
func frames(t *testing.T, row func(ctx context.Context, r *harness.Raw)) {
	t.Helper()
	ofGo(t, func(s *Session, node *whippettest.Server) {
		r, err := harness.LoginRaw(s.Context(), node.Addr())
		must(s.T, err)
		defer r.Close()
		row(s.Context(), r)
	})
}

// An unauthenticated connection that uses the identity of a live session is rejected.
func TestN15BorrowedIdentity(t *testing.T) {
	frames(t, func(ctx context.Context, r *harness.Raw) {
		thief, err := harness.DialRaw(ctx, r.Address)
		must(t, err)
		defer thief.Close()
		thief.Client, thief.Session, thief.Next = r.Client, r.Session, r.Next
		for _, request := range []wire.Request{&wire.GetStreams{}, &wire.CreateStream{Name: "stolen"}} {
			if err := thief.Call(ctx, request, nil); !errors.Is(err, wire.ErrUnauthenticated) && !errors.Is(err, harness.ErrEvicted) {
				t.Errorf("%v: got %v", request.Code(), err)
			}
		}
		must(t, r.Call(ctx, &wire.CreateStream{Name: "mine"}, nil))
	})
}

// A retried request whose response is no longer cached is recognized as already applied, and the session continues.
func TestN16RepeatedTooLate(t *testing.T) {
	frames(t, func(ctx context.Context, r *harness.Raw) {
		frame := r.Frame(&wire.CreateStream{Name: "once"})
		_, err := r.Exchange(ctx, frame)
		must(t, err)
		for i := range 20 {
			must(t, r.Call(ctx, &wire.CreateStream{Name: fmt.Sprint("more-", i)}, nil))
		}
		late, err := r.Exchange(ctx, frame)
		must(t, err)
		if _, err := late.Payload(); !errors.Is(err, wire.ErrRequestAlreadyApplied) {
			t.Errorf("got %v", err)
		}
		must(t, r.Call(ctx, &wire.CreateStream{Name: "next"}, nil))
	})
}

// When the session table is full, the oldest session is evicted and new logins succeed.
func TestN17FullSessionTable(t *testing.T) {
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		if s.tool == "http" || s.tool == "cli" {
			s.Skip("the client has no persistent session")
		}
		for range 8 {
			s.As(root()).NewTopic(1)
		}
	}, whippettest.WithConfig(func(c *server.Config) { c.Metadata.MaxClients = 4 }))
}

// damaged stops a node that has messages, does something to the newest file of a kind in its directory, and starts it again: it has all
// messages, as the others do.
func damaged(t *testing.T, suffix string, damage func(path string, size int64) error) {
	t.Helper()
	eachCluster(t, ours, func(n nodes) {
		want := numbered(20)
		for i := range want {
			want[i] += strings.Repeat(" long", 10_000) // so that there is an index
			n.Send(n.stream, n.topic, 0, Texts(want[i])...)
		}
		n.have(0, want)
		must(n.T, n.Node(2).Kill())
		root := filepath.Join(n.Node(2).Dir, "streams", fmt.Sprint(n.GetStream(n.stream).ID), "topics", "0", "partitions")
		files, err := filepath.Glob(filepath.Join(root, "0-*", "*", "*"+suffix))
		if err != nil || len(files) == 0 {
			n.Fatalf("no %s in %s (%v)", suffix, root, err)
		}
		info, err := os.Stat(files[len(files)-1])
		must(n.T, err)
		must(n.T, damage(files[len(files)-1], info.Size()))
		n.again(2)
		n.have(0, want)
		n.Is("messages", n.GetTopic(n.stream, n.topic).Messages, uint64(20))
	})
}

func truncate(path string, size int64) error { return os.Truncate(path, size-10) }

// A node recovers from a torn write at the end of its newest segment, with correct sizes and counts.
func TestN18TornSegment(t *testing.T) { damaged(t, ".log", truncate) }

// A torn write at the end of an index does not shift later entries.
func TestN19TornIndex(t *testing.T) { damaged(t, ".index", truncate) }

// overwrite puts nonsense into the middle of a file.
func overwrite(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.WriteAt(bytes.Repeat([]byte{0xa5}, 64), info.Size()/2)
	}
	return errors.Join(err, f.Close())
}

// A node never serves data from a corrupt metadata log: it is repaired from the other nodes, or starts from an empty directory.
func TestN20DamagedMetadata(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		n.Send(n.stream, n.topic, 0, Texts("a")...)
		must(n.T, n.Node(2).Kill())
		files, err := filepath.Glob(filepath.Join(n.Node(2).Dir, "metadata", "*", "*.log"))
		if err != nil || len(files) == 0 {
			n.Fatalf("no metadata log (%v)", err)
		}
		must(n.T, overwrite(files[len(files)-1]))
		n.again(2)
		n.have(0, []string{"a"})
	})
}

// A node with an unreadable state file refuses to start and names the file.
func TestN21DamagedState(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		node := n.Node(2)
		must(n.T, node.Kill())
		must(n.T, node.Backup("whole"))
		must(n.T, overwrite(filepath.Join(node.Dir, "node.meta")))
		said, err := node.Refusal(n.Context(), patience)
		must(n.T, err)
		if !strings.Contains(said, "node.meta") {
			n.Errorf("it said %s", said)
		}
		must(n.T, node.Restore("whole"))
		n.again(2)
	})
}

// away has a node miss something, and gives it back with its old data or without any.
func away(t *testing.T, empty bool) {
	t.Helper()
	eachCluster(t, ours, func(n nodes) {
		n.Send(n.stream, n.topic, 0, Texts("before")...)
		must(n.T, n.Node(2).Kill())
		if empty {
			must(n.T, n.Node(2).Wipe())
		}
		n.PurgeTopic(n.stream, n.topic)
		n.Send(n.stream, n.topic, 0, Texts(numbered(100)...)...)
		made := n.NewStream()
		n.again(2)
		n.have(0, numbered(100))
		must(n.T, n.Node(2).Call(n.Context(), &wire.GetStream{Stream: wire.Name(made)}, &wire.StreamDetails{}))
	})
}

// A node that was offline for too long to catch up from the log resynchronizes its metadata and messages, whatever data it still has.
func TestN22AwayTooLong(t *testing.T) { away(t, false) }

// A node that restarts with an empty directory resynchronizes from the surviving nodes.
func TestN23EmptyNode(t *testing.T) { away(t, true) }

// Across repeated restarts, a node recovers from its newest checkpoint and the log after it.
func TestN24Restarts(t *testing.T) {
	eachAlone(t, func(s *Session, node *whippettest.Server) {
		var want []string
		for i := range 4 {
			want = append(want, fmt.Sprint("stream-", i))
			s.CreateStream(want[i])
			node.Restart()
			s = connect(s.T, s.tool, node.Bound(), root())
			var got []string
			for _, stream := range s.GetStreams() {
				got = append(got, stream.Name)
			}
			s.Is("streams", got, want)
		}
	})
}

// A node that restarts after an election remembers the result: the term never decreases, for metadata or partitions.
func TestN25TermsAreRemembered(t *testing.T) {
	eachCluster(t, ours, func(n nodes) {
		partition := n.partition(1)
		before, err := n.Primary(n.Context(), partition)
		must(n.T, err)
		must(n.T, n.Node(1).Kill())
		elected, err := n.Primary(n.Context(), partition)
		must(n.T, err)
		n.again(1)
		must(n.T, n.Node(2).Stop(n.Context()))
		n.again(2)
		after, err := n.Primary(n.Context(), partition)
		must(n.T, err)
		if elected.Term <= before.Term || after.Term < elected.Term {
			n.Errorf("terms %d, %d, %d", before.Term, elected.Term, after.Term)
		}
	})
}

// With several shards, a topic accepts messages as soon as it is created.
func TestN26Shards(t *testing.T) {
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		for range 5 {
			stream, topic := s.NewTopic(4)
			for p := range uint32(4) {
				s.Send(stream, topic, p, Texts("a")...)
				s.holds(stream, topic, p, []string{"a"})
			}
		}
	}, whippettest.WithConfig(func(c *server.Config) { c.Sharding.Shards = 2 }))
}

// The node list shows every node's role and status, with one leader. A node that is down is not reported as healthy.
func TestN27Roster(t *testing.T) {
	eachCluster(t, connecting, func(n nodes) {
		leader := n.leader()
		down := (leader + 1) % 3
		must(n.T, n.Node(down).Kill())
		s := n.on(leader, root())
		s.Eventually("a roster that knows who is down", func() bool {
			got := s.GetClusterMetadata().Nodes
			s.Is("nodes", len(got), 3)
			for i, node := range got {
				role := map[bool]string{true: "leader", false: "follower"}[i == leader]
				if node.Name != harness.NodeName(i) || node.Role != role || (node.Status == "healthy") == (i == down) {
					return false
				}
			}
			return true
		})
	})
}

// Clients get the addresses advertised for their network.
func TestN28AddressesByNetwork(t *testing.T) {
	t.Parallel()
	if !everything {
		t.Skip("the row starts nodes of its own: make conformance")
	}
	c := harness.New(t, harness.Options{Nodes: 2, Network: "127.0.0.0/8", NetworkHost: "inside.example"})
	for _, n := range c.Nodes() {
		got, err := n.Roster(t.Context())
		must(t, err)
		for _, node := range got.Nodes {
			if node.IP != "inside.example" {
				t.Errorf("%s names %s", n.Name, node.IP)
			}
		}
	}
}
