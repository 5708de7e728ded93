package fleet

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// StoreFixture gives each machine an object store, or none.
type StoreFixture struct {
	*Fleet

	Shared *simstore.Store
	Others map[int]objstore.Store // in place of the shared one
}

func WithStores(t *testing.T, run func(*testing.T, *StoreFixture)) {
	t.Parallel()
	InVirtualTime(t, func(t *testing.T, f *Fleet) { run(t, NewStoreFixture(f)) })
}

func NewStoreFixture(f *Fleet) *StoreFixture {
	s := &StoreFixture{Fleet: f, Shared: simstore.New(), Others: map[int]objstore.Store{}}
	f.Option = func(i int) Option {
		if other, set := s.Others[i]; set {
			return WithObjectStore(other)
		}
		return WithObjectStore(s.Shared)
	}
	return s
}

func (s *StoreFixture) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

func (s *StoreFixture) WantError(err error, text string) {
	s.T.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.T.Fatalf("got %v, want %q", err, text)
	}
}

func (s *StoreFixture) CreateTiered(c *client.Client, name string) error {
	_, err := c.ConfigureKafkaTopic(s.T.Context(), wire.ConfigureKafkaTopic{Name: name, Create: true, Configs: []wire.ConfigChange{
		{Name: metadata.KafkaRemoteStorage, Value: "true"}, {Name: metadata.KafkaSegmentBytes, Value: "1048576"},
	}})
	return err
}

// Upload sends to a topic until the store has another object, and returns all objects.
func (s *StoreFixture) Upload(c *client.Client, topic string) []string {
	s.T.Helper()
	before := s.Shared.Names("/data/")
	for _, size := range []int{1 << 20, 1} {
		_, err := c.Send(s.T.Context(), metadata.KafkaStream, topic, wire.PartitionID(0), client.Message{Payload: make([]byte, size)})
		s.Must(err)
	}
	s.Await("an upload", func() bool { return len(s.Shared.Names("/data/")) > len(before) })
	return s.Shared.Names("/data/")
}

func (s *StoreFixture) AwaitStatus(c *client.Client, what string, done func(*wire.ObjectStoreStatus) bool) {
	s.T.Helper()
	s.Await(what, func() bool {
		status, err := c.ObjectStore(s.T.Context())
		return err == nil && done(status)
	})
}
