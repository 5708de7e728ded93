package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// An encrypted partition goes from three replicas to one, moves to another node and returns to three, while a client sends.
func TestClusterMovesUnderSends(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		key, _ := fleet.EncryptionKey('a')
		n := fleet.StartNodes(f, func(c *server.Config) { c.Crypt.Enabled, c.Crypt.Key = true, key })
		catalog := n.S[0].Machine.Catalog
		fleet.Eventually(t, func() bool { return catalog().NodeTable().Seeded() })
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		partition := func() (metadata.GroupRef, metadata.Partition) {
			_, top := catalog().Topic(stream, topic)
			return top.Ref(top.Partitions[0]), top.Partitions[0]
		}
		dirs := func(node uint8) []string { return f.Glob(int(node), "streams/*/topics/*/partitions/*") }
		var sent []string
		sendUntil := func(reached func(members []uint8) bool) {
			t.Helper()
			fleet.Eventually(t, func() bool {
				sent = append(sent, fmt.Sprint("message ", len(sent)))
				r.SendLarge(stream, topic, 0, sent[len(sent)-1])
				_, mp := partition()
				for node := range uint8(3) {
					if found := len(dirs(node)); found > 1 || found == 1 != mp.Holds(node) {
						return false
					}
				}
				return !mp.Moving() && reached(mp.Members)
			})
		}
		setFactor := func(factor int) {
			t.Helper()
			options := wire.Options{}.Set(metadata.OptReplicationFactor, wire.Uint32Value(uint32(factor)))
			r.Must(&wire.UpdateTopic{Stream: stream, Topic: topic, Name: "t", Options: options}, nil)
			sendUntil(func(members []uint8) bool { return len(members) == factor })
		}

		setFactor(1)
		ref, mp := partition()
		from, to := mp.Members[0], (mp.Members[0]+1)%3
		view := controller.View{Nodes: map[uint8]controller.NodeStatus{from: {Alive: true}, to: {Alive: true}}}
		move, err := controller.StartMove(catalog(), view, ref, n.Roster[from].Name, n.Roster[to].Name)
		if err == nil {
			err = n.S[0].Router.Commit(t.Context(), &metadata.Command{Operation: move.Operation, Body: move.Body}).Err
		}
		if err != nil {
			t.Fatal(err)
		}
		sendUntil(func(members []uint8) bool { return members[0] == to })
		if n.S[to].Host.MovedBytes() == 0 {
			t.Error("the copy was not counted")
		}
		setFactor(3)

		for node := range uint8(3) {
			if name := filepath.Base(dirs(node)[0]); strings.Count(name, "-") != 2 {
				t.Errorf("node %d: the directory %s names no epoch", node, name)
			}
			if got := n.Login(int(node)).All(stream, topic, 0); !slices.Equal(got, sent) {
				t.Errorf("node %d has %d messages, %d were sent", node, len(got), len(sent))
			}
		}
		fleet.Eventually(t, func() bool {
			return slices.ContainsFunc(n.S, func(s *fleet.Node) bool {
				part := s.Store.Lookup(ref.Group())
				inSync := slices.DeleteFunc(part.Voters(), func(node uint64) bool { return !s.Router.InSync(ref.Group(), s.Self, node) })
				return part.Leadership().Ready && len(inSync) == 3 && len(s.Store.Moves()) == 0
			})
		})
	})
}
