package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// state is a topic that is compacted only when the test asks for it.
type state struct {
	t *testing.T
	c *client.Client
}

func newState(t *testing.T) state {
	s := state{t, connect(t, whippettest.Start(t))}
	_, err := s.c.EnsureTopic(t.Context(), "shop", "state", client.TopicConfig{Compacted: true})
	must(t, err)
	return s
}

// set sends one batch; a key that begins with "-" is deleted. Two values fill a kept record.
func (s state) set(keys ...string) {
	var messages []client.Message
	for _, key := range keys {
		m := client.Message{Payload: []byte(strings.Repeat(key, 200<<10)), Headers: wire.KeyHeaders([]byte(key), false)}
		if key[0] == '-' {
			m = client.Tombstone([]byte(key[1:]))
		}
		messages = append(messages, m)
	}
	_, err := s.c.Send(s.t.Context(), "shop", "state", wire.PartitionID(0), messages...)
	must(s.t, err)
}

// compact runs passes until so many messages are left.
func (s state) compact(left uint64) {
	configure := func(maxLag string) {
		must(s.t, s.c.UpdateTopic(s.t.Context(), "shop", "state", "state", wire.Options{
			{Key: "delete.retention.ms", Value: wire.StringValue("0")}, {Key: "max.compaction.lag.ms", Value: wire.StringValue(maxLag)},
		}))
	}
	configure("1")
	defer configure("86400000")
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for range time.Tick(10 * time.Millisecond) {
		topic, err := s.c.Topic(ctx, "shop", "state")
		if must(s.t, err); topic.MessagesCount == left {
			return
		}
	}
}

// wantRestored restores a backup twice, and compares the result with the topic.
func (s state) wantRestored(v *Vault, m *Manifest) {
	s.t.Helper()
	server := whippettest.Start(s.t)
	for range 2 {
		must(s.t, Restore(s.t.Context(), connect(s.t, server), v, m))
	}
	server.Restart()
	to := connect(s.t, server)
	want := poll(s.t, s.c, "state", 0)
	if got := poll(s.t, to, "state", 0); !cmp.Equal(want, got) || m.Messages != uint64(len(want)) {
		s.t.Fatalf("restored %.12s from %.12s; the manifest counts %d messages", got, want, m.Messages)
	}
	_, err := to.Send(s.t.Context(), "shop", "state", wire.PartitionID(0), client.Message{Payload: []byte("no key")})
	if !errors.Is(err, wire.ErrInvalidKeyValueLength) {
		s.t.Errorf("the restored topic is not compacted: %v", err)
	}
}

func TestBackupKeepsWhatPrecedesAGap(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	s, v := newState(t), inDirectory(t)
	s.set("a", "b", "c", "b", "d", "b")
	create(t, s.c, v) // its segments must not be mixed with the image
	s.compact(4)
	s.set("e")
	first := create(t, s.c, v)
	s.set("-a")
	second := create(t, s.c, v)
	if was, is := first.Partitions[0], second.Partitions[0]; is.Image == 0 || !cmp.Equal(is.Segments[0], was.Segments[0]) || is.First != 0 {
		t.Errorf("the second backup does not reuse the image: %+v after %+v", is, was)
	}
	s.wantRestored(v, second)
	if _, err := s.c.ExportMessages(t.Context(), wire.ExportMessages{MaxBytes: 1}); !errors.Is(err, wire.ErrFeatureUnavailable) {
		t.Errorf("the export of an older release: %v", err)
	}
}

func TestPassDuringABackupRevivesNoKey(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	s, v := newState(t), inDirectory(t)
	for _, key := range []string{"a", "b", "c", "d", "e", "f", "g", "-a", "h"} {
		s.set(key)
	}
	var once sync.Once
	o := small
	o.export = func(ctx context.Context, q wire.ExportMessages) (*client.Polled, error) {
		if q.Offset > 0 { // the value of a has been copied
			once.Do(func() { s.compact(7) })
		}
		return s.c.ExportMessages(ctx, q)
	}
	m, err := Create(t.Context(), s.c, v, o)
	must(t, err)
	must(t, Verify(t.Context(), v, m))
	if got := fmt.Sprint(m.Messages, m.Partitions[0].Next); got != "7 9" {
		t.Errorf("messages and end offset: %s", got)
	}
	s.wantRestored(v, m)
}
