package server

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// storeFixture gives each machine an object store, or none.
type storeFixture struct {
	*fleet

	shared *simstore.Store
	others map[int]objstore.Store // in place of the shared one
}

func withStores(t *testing.T, run func(*testing.T, *storeFixture)) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) { run(t, newStoreFixture(f)) })
}

func newStoreFixture(f *fleet) *storeFixture {
	s := &storeFixture{fleet: f, shared: simstore.New(), others: map[int]objstore.Store{}}
	f.option = func(i int) setupOption {
		if other, set := s.others[i]; set {
			return withObjectStore(other)
		}
		return withObjectStore(s.shared)
	}
	return s
}

func (s *storeFixture) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *storeFixture) wantError(err error, text string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.t.Fatalf("got %v, want %q", err, text)
	}
}

func (s *storeFixture) createTiered(c *client.Client, name string) error {
	_, err := c.ConfigureKafkaTopic(s.t.Context(), wire.ConfigureKafkaTopic{Name: name, Create: true, Configs: []wire.ConfigChange{
		{Name: metadata.KafkaRemoteStorage, Value: "true"}, {Name: metadata.KafkaSegmentBytes, Value: "1048576"},
	}})
	return err
}

// upload sends to a topic until the store has another object, and returns all objects.
func (s *storeFixture) upload(c *client.Client, topic string) []string {
	s.t.Helper()
	before := s.shared.Names("/data/")
	for _, size := range []int{1 << 20, 1} {
		_, err := c.Send(s.t.Context(), metadata.KafkaStream, topic, wire.PartitionID(0), client.Message{Payload: make([]byte, size)})
		s.must(err)
	}
	s.await("an upload", func() bool { return len(s.shared.Names("/data/")) > len(before) })
	return s.shared.Names("/data/")
}

func (s *storeFixture) awaitStatus(c *client.Client, what string, done func(*wire.ObjectStoreStatus) bool) {
	s.t.Helper()
	s.await(what, func() bool {
		status, err := c.ObjectStore(s.t.Context())
		return err == nil && done(status)
	})
}
