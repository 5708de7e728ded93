package cluster

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// stickyRig has a session of Iggy's Go SDK, with a link to each node. Partition 0 is led by the node victim, and the others by leader.
type stickyRig struct {
	*fleet.Nodes
	*fleet.Fetcher

	links                    [3]*fleet.Raw
	leader, follower, victim int
	route                    command.Route // of partition 0
}

func withStickyRig(t *testing.T, run func(*testing.T, *stickyRig)) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := &stickyRig{Nodes: fleet.StartNodes(f, nil)}
		stream, topic := r.TopicOn(r.Nodes.Login(0), 2)
		r.leader = r.Leader()
		r.follower = (r.leader + 1) % 3
		r.victim = (r.leader + 2) % 3
		r.Move(stream, topic, 0, r.victim)
		r.Move(stream, topic, 1, r.follower)
		r.Fetcher = fleet.NewFetcher(t, r.S[r.leader])
		r.Sdk = "go-sdk"
		r.links[r.leader] = r.Fetcher.Login(r.S[r.leader], fleet.RootCredentials)
		r.links[r.follower] = r.Bind(r.S[r.follower])
		r.links[r.victim] = r.Bind(r.S[r.victim])
		r.route = r.Route(r.links[r.leader], stream, topic)
		if int(r.route.Replica) != r.victim {
			t.Fatalf("the route does not name node %d: %+v", r.victim, r.route)
		}
		run(t, r)
	})
}

// toldPosition returns the metadata position that the Go SDK takes from a reply.
func toldPosition(a fleet.Answer) uint64 {
	if a.Header.Operation == wire.OpNonReplicated {
		return 0
	}
	return a.Header.Commit
}

func (r *stickyRig) ping(node int, known uint64) fleet.Answer {
	return doIn(r.LeasedSession, r.links[node], command.Context{MetadataPosition: known}, &wire.Ping{})
}

func TestIdleGoClientLearnsOfALostNodeByBindingAgain(t *testing.T) {
	for name, lose := range map[string]func(*stickyRig){
		"kill": func(r *stickyRig) { r.Crash(r.victim) },
		"stop": func(r *stickyRig) { r.Halt(r.victim) },
		"cut":  func(r *stickyRig) { r.Isolate(r.victim, true) },
	} {
		t.Run(name, func(t *testing.T) {
			withStickyRig(t, func(t *testing.T, r *stickyRig) {
				lose(r)
				for _, node := range []int{r.leader, r.follower} {
					if a := r.Read(r.links[node]); a.Eviction != wire.EvictStaleClient {
						t.Fatalf("node %d sends %+v", node, a)
					}
				}
				// The client no longer reads the replies on this link, so a poll that committed would lose messages.
				r.links[r.follower].Write(r.FetchFrame(1, 1))
				if code := r.Read(r.links[r.follower]).Code(); code != wire.ErrTransientNotAccepted {
					t.Errorf("fetch on a dropped link: %v", code)
				}
				_ = r.links[r.leader].Conn.Close()
				link := fleet.Dial(t, r.S[r.follower])
				floor := toldPosition(r.TryBind(link, r.Session, r.Session))
				if floor <= r.route.MetadataPosition {
					t.Fatalf("a bind tells position %d, which keeps the route %+v", floor, r.route)
				}
				// The client has a link only to this node, whichever is the primary now.
				next := r.Route(link, wire.ID(0), wire.ID(0))
				if int(next.Replica) != r.follower || next.View <= r.route.View || next.MetadataPosition < floor {
					t.Fatalf("route %+v after %+v and position %d", next, r.route, floor)
				}
				at := command.Context{Incarnation: next.Incarnation, MetadataPosition: next.MetadataPosition}
				if code := doIn(r.LeasedSession, link, at, fleet.SendTo(t, wire.ID(0), wire.ID(0), 0, "a")).Code(); code != 0 {
					t.Errorf("send: %v", code)
				}
			})
		})
	}
}

func TestWaitingGoClientLearnsOfALostNodeByItsHeartbeat(t *testing.T) {
	withStickyRig(t, func(t *testing.T, r *stickyRig) {
		link := r.links[r.follower]
		link.Write(fleet.WithContext(r.FetchFrame(1, 1), command.Context{Incarnation: r.Incarnation}))
		r.Crash(r.victim)
		if a, err := link.TryRead(3 * time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("a link with a waiting fetch gets %+v, %v", a, err)
		}
		floor := toldPosition(r.ping(r.follower, r.Session))
		if floor <= r.route.MetadataPosition {
			t.Fatalf("a heartbeat tells position %d, which keeps the route %+v", floor, r.route)
		}
		if again := toldPosition(r.ping(r.follower, floor)); again != 0 {
			t.Errorf("a client at position %d is told %d", floor, again)
		}
		r.Nodes.Login(r.follower).Replay(wire.ID(0), wire.ID(0), wire.PartitionID(1), "a")
		if got := fleet.SectionsOf(r.Read(link)); got != "1:a→1" {
			t.Errorf("fetch: %s", got)
		}
	})
}

// The SDK fails a ping of the application if the reply has another operation. It sends those to the metadata leader.
func TestBusyGoClientKeepsItsLinkAndItsPings(t *testing.T) {
	withStickyRig(t, func(t *testing.T, r *stickyRig) {
		r.Crash(r.victim)
		for range 30 {
			if a := r.ping(r.leader, r.Session); a.Code() != 0 || a.Header.Operation != wire.OpNonReplicated {
				t.Fatalf("ping on the metadata leader: %+v", a)
			}
			time.Sleep(100 * time.Millisecond)
		}
		query := binary.LittleEndian.AppendUint32(wire.ID(0).Append(wire.ID(0).Append(nil)), 1)
		lookup := r.Exchange(r.links[r.leader], r.Frame(wire.OpNonReplicated, 105, query))
		if floor := toldPosition(lookup); floor <= r.route.MetadataPosition || floor > binary.LittleEndian.Uint64(lookup.Body[8:]) {
			t.Errorf("a lookup tells position %d: %+v", floor, lookup)
		}
	})
}

// A client that takes a follower for the metadata leader must be corrected before a reset fails one of its pings.
func TestGoClientsPingIsSentToTheMetadataLeader(t *testing.T) {
	withStickyRig(t, func(t *testing.T, r *stickyRig) {
		if a := r.ping(r.follower, r.Session); a.Header.Status != command.ErrNotPrimary || toldPosition(a) != 0 {
			t.Errorf("ping on a follower: %+v", a)
		}
		_ = r.links[r.leader].Conn.Close()
		fleet.Eventually(t, func() bool { return r.ping(r.follower, r.Session).Code() == 0 }) // it could not be repeated there
	})
}

// All pings of a forwarded client go to its one node, whichever is the metadata leader.
func TestForwardedGoClientGetsNoRouteReset(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.ForwardedNetworks = []string{"0.0.0.0/0"} })
		leader := n.Leader()
		s := fleet.NewLeasedSession(t)
		s.Sdk = "go-sdk"
		link := s.Login(n.S[(leader+1)%3], fleet.RootCredentials)
		n.Crash((leader + 2) % 3)
		for range 3 {
			time.Sleep(time.Second)
			a := doIn(s, link, command.Context{MetadataPosition: s.Session}, &wire.Ping{})
			if a.Code() != 0 || toldPosition(a) != 0 {
				t.Fatalf("ping: %+v", a)
			}
		}
	})
}

func TestOtherClientsGetNoRouteReset(t *testing.T) {
	withStickyRig(t, func(t *testing.T, r *stickyRig) {
		java := fleet.NewLeasedSession(t)
		java.Sdk = "java-sdk"
		nextGo := fleet.Dial(t, r.S[r.follower])
		s := fleet.NewLeasedSession(t)
		version := wire.ClientVersion{Protocol: 12291, SDKName: "go-sdk", SDKVersion: "1"}.Append(nil)
		login := s.Frame(wire.OpRegister, 0, slices.Concat(version, s.Secret[:], []byte(fleet.RootCredentials)))
		if a := s.Exchange(nextGo, login); a.Code() != 0 {
			t.Fatalf("login of protocol 0.12.3: %v", a.Code())
		}
		links := []*fleet.Raw{java.Login(r.S[r.follower], fleet.RootCredentials), nextGo}
		r.Crash(r.victim)
		for i, link := range links {
			if a, err := link.TryRead(3 * time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("link %d gets %+v, %v", i, a, err)
			}
		}
	})
}

func TestNoRouteNamesALostNode(t *testing.T) {
	withStickyRig(t, func(t *testing.T, r *stickyRig) {
		java := fleet.NewLeasedSession(t)
		java.Sdk = "java-sdk"
		link := java.Login(r.S[r.leader], fleet.RootCredentials)
		r.Crash(r.victim)
		time.Sleep(10 * time.Millisecond) // the links break, but no election has ended
		if route := java.Route(link, wire.ID(0), wire.ID(0)); int(route.Replica) == r.victim {
			t.Errorf("route: %+v", route)
		}
	})
}
