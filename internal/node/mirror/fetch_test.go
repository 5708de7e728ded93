package mirror

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
)

func TestTopicWithoutIDIsFetchedByName(t *testing.T) {
	const address = "127.0.0.9:9092"
	network, profiles := simnet.New(1), source.Profiles{FS: vfs.NewMem(1), Dir: "/"}
	if err := vfs.ReplaceFile(profiles.FS, "/p.toml", []byte("hosts = ['"+address+"']")); err != nil {
		t.Fatal(err)
	}
	s := sourcetest.Start(network.Listen(address))
	defer s.Close()
	s.CreateTopic("t", 1)
	s.Partition("t", 0).Append(sourcetest.Record{Value: "a"})
	dial := source.Dialer(network.Dialer("127.0.0.1"))
	c := source.New(source.Config{Profiles: profiles, Profile: "p", Bootstrap: []string{address}, Dial: dial})
	defer c.Close()

	r, topic := newFetch(minFetchBytes), &metadata.Topic{Mirror: new(metadata.TopicMirror)}
	r.add(&session{phase: fetching, copy: &partitionCopy{name: source.Partition{Topic: "t"}, topic: topic}})
	if err := r.execute(t.Context(), source.Broker{Client: c}, 1<<20); err != nil || r.asked[0].converted.Next != 1 {
		t.Fatalf("got %v, and %v for the partition", err, r.asked[0].err)
	}
}
