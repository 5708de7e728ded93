package server

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// farTopic is a topic with one replica of each partition, and a client on a node that has none of them.
type farTopic struct {
	*nodes
	*raw

	t             *testing.T
	entry         int    // the client's node, which leads the metadata at first
	far           [2]int // the nodes of the two partitions
	stream, topic wire.Identifier
}

func startFarTopic(machines *fleet, change func(*Config), options ...wire.Option) *farTopic {
	t := machines.t
	t.Helper()
	n := startNodes(machines, change)
	eventually(t, func() bool { return n.s[0].Machine.Catalog().NodeTable().Seeded() })
	entry := n.leader()
	f := &farTopic{nodes: n, raw: n.login(entry), t: t, entry: entry, far: [2]int{(entry + 1) % 3, (entry + 2) % 3}}
	f.stream, f.topic = f.raw.topic(2, append(options, wire.Option{Key: "replication_factor", Value: wire.StringValue("1")})...)
	f.place(0, f.far[0])
	f.place(1, f.far[1])
	return f
}

// place moves the replica of a partition to a node.
func (f *farTopic) place(partition uint32, node int) {
	f.t.Helper()
	_, t := f.s[f.entry].Machine.Catalog().Topic(f.stream, f.topic)
	f.placeGroups(node, t.Ref(t.Partitions[partition]))
}

// placeGroups makes a node the only voter of groups, and waits until all nodes know it as their leader.
func (f *farTopic) placeGroups(node int, refs ...metadata.GroupRef) {
	f.t.Helper()
	entry, voters := f.s[f.entry], []uint8{uint8(node)}
	eventually(f.t, func() bool {
		var m metadata.SetTargets
		for _, ref := range refs {
			if mp, _ := entry.Machine.Catalog().Lookup(ref); !slices.Equal(mp.Target(), voters) {
				m.Targets = append(m.Targets, metadata.Target{Group: ref, Epoch: mp.Epoch(), Voters: voters, Preferred: voters[0], Manual: true})
			}
		}
		if len(m.Targets) > 0 {
			ctx, cancel := context.WithTimeout(f.t.Context(), patience)
			defer cancel()
			entry.Router.Commit(ctx, &metadata.Command{Operation: metadata.OpSetTargets, Body: m.Append(nil)})
			return false
		}
		return !slices.ContainsFunc(refs, func(ref metadata.GroupRef) bool {
			return slices.ContainsFunc(f.s, func(s *fleetNode) bool {
				mp, _ := s.Machine.Catalog().Lookup(ref)
				return mp.Moving() || !slices.Equal(mp.Members, voters) || s.Router.Leader(ref.Group()).Leader != uint64(node+1)
			})
		})
	})
}

func (f *farTopic) say(partition uint32, payloads ...string) {
	f.t.Helper()
	f.replay(f.stream, f.topic, wire.PartitionID(partition), payloads...)
}

func (f *farTopic) details() (d wire.TopicDetails) {
	f.t.Helper()
	f.must(&wire.GetTopic{Stream: f.stream, Topic: f.topic}, &d)
	return d
}

func (f *farTopic) wantPolled(req wire.Request, want string) {
	f.t.Helper()
	if got, _ := f.poll(req); strings.Join(got, ",") != want {
		f.t.Errorf("%s: %q, want %q", req.Code(), got, want)
	}
}

func (f *farTopic) awaitFrom(partition uint32, offset uint64) *wire.AwaitMessages {
	return &wire.AwaitMessages{PollMessages: *pollRequest(f.stream, f.topic, partition, offset, 10), Wait: 60_000}
}

// seekToStart creates a Kafka group on the topic, and returns its coordinator.
func (f *farTopic) seekToStart(group string) metadata.GroupRef {
	f.t.Helper()
	_, topic := f.s[f.entry].Machine.Catalog().Topic(f.stream, f.topic)
	var change wire.KafkaGroupChange
	f.must(&wire.SeekKafkaGroup{Name: group, To: wire.SeekStart, Topics: []wire.KafkaPartitions{{Topic: topic.Kafka.Name}}}, &change)
	if err := change.Err(); err != nil {
		f.t.Fatal(err)
	}
	return metadata.CoordinatorRef(f.s[f.entry].Machine.Catalog().Coordinators()[metadata.CoordinatorOf(group)])
}
