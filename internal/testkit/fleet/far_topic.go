package fleet

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// FarTopic is a topic with one replica of each partition, and a client on a node that has none of them.
type FarTopic struct {
	*Nodes
	*Raw

	T             *testing.T
	Entry         int    // the client's node, which leads the metadata at first
	Far           [2]int // the nodes of the two partitions
	Stream, Topic wire.Identifier
}

func StartFarTopic(machines *Fleet, change func(*server.Config), options ...wire.Option) *FarTopic {
	t := machines.T
	t.Helper()
	n := StartNodes(machines, change)
	Eventually(t, func() bool { return n.S[0].Machine.Catalog().NodeTable().Seeded() })
	entry := n.Leader()
	f := &FarTopic{Nodes: n, Raw: n.Login(entry), T: t, Entry: entry, Far: [2]int{(entry + 1) % 3, (entry + 2) % 3}}
	f.Stream, f.Topic = f.Raw.NewTopic(2, append(options, wire.Option{Key: "replication_factor", Value: wire.StringValue("1")})...)
	f.Place(0, f.Far[0])
	f.Place(1, f.Far[1])
	return f
}

// Place moves the replica of a partition to a node.
func (f *FarTopic) Place(partition uint32, node int) {
	f.T.Helper()
	_, t := f.S[f.Entry].Machine.Catalog().Topic(f.Stream, f.Topic)
	f.PlaceGroups(node, t.Ref(t.Partitions[partition]))
}

// PlaceGroups makes a node the only voter of groups, and waits until all nodes know it as their leader.
func (f *FarTopic) PlaceGroups(node int, refs ...metadata.GroupRef) {
	f.T.Helper()
	entry, voters := f.S[f.Entry], []uint8{uint8(node)}
	Eventually(f.T, func() bool {
		var m metadata.SetTargets
		for _, ref := range refs {
			if mp, _ := entry.Machine.Catalog().Lookup(ref); !slices.Equal(mp.Target(), voters) {
				m.Targets = append(m.Targets, metadata.Target{Group: ref, Epoch: mp.Epoch(), Voters: voters, Preferred: voters[0], Manual: true})
			}
		}
		if len(m.Targets) > 0 {
			ctx, cancel := context.WithTimeout(f.T.Context(), Patience)
			defer cancel()
			entry.Router.Commit(ctx, &metadata.Command{Operation: metadata.OpSetTargets, Body: m.Append(nil)})
			return false
		}
		return !slices.ContainsFunc(refs, func(ref metadata.GroupRef) bool {
			return slices.ContainsFunc(f.S, func(s *Node) bool {
				mp, _ := s.Machine.Catalog().Lookup(ref)
				return mp.Moving() || !slices.Equal(mp.Members, voters) || s.Router.Leader(ref.Group()).Leader != uint64(node+1)
			})
		})
	})
}

func (f *FarTopic) Say(partition uint32, payloads ...string) {
	f.T.Helper()
	f.Replay(f.Stream, f.Topic, wire.PartitionID(partition), payloads...)
}

func (f *FarTopic) Details() (d wire.TopicDetails) {
	f.T.Helper()
	f.Must(&wire.GetTopic{Stream: f.Stream, Topic: f.Topic}, &d)
	return d
}

func (f *FarTopic) WantPolled(req wire.Request, want string) {
	f.T.Helper()
	if got, _ := f.Poll(req); strings.Join(got, ",") != want {
		f.T.Errorf("%s: %q, want %q", req.Code(), got, want)
	}
}

func (f *FarTopic) AwaitFrom(partition uint32, offset uint64) *wire.AwaitMessages {
	return &wire.AwaitMessages{PollMessages: *PollRequest(f.Stream, f.Topic, partition, offset, 10), Wait: 60_000}
}

// SeekToStart creates a Kafka group on the topic, and returns its coordinator.
func (f *FarTopic) SeekToStart(group string) metadata.GroupRef {
	f.T.Helper()
	_, topic := f.S[f.Entry].Machine.Catalog().Topic(f.Stream, f.Topic)
	var change wire.KafkaGroupChange
	f.Must(&wire.SeekKafkaGroup{Name: group, To: wire.SeekStart, Topics: []wire.KafkaPartitions{{Topic: topic.Kafka.Name}}}, &change)
	if err := change.Err(); err != nil {
		f.T.Fatal(err)
	}
	return metadata.CoordinatorRef(f.S[f.Entry].Machine.Catalog().Coordinators()[metadata.CoordinatorOf(group)])
}
