package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// One node of three is full, and the others are asked for more than its emergency space.
func TestCatalogLeavesSpaceOnAFullMinority(t *testing.T) {
	streams := func(a *archive, name string) error { return fleet.ErrorOf(a.c.CreateStream(a.T.Context(), name)) }
	groups := func(a *archive, name string) error {
		return fleet.ErrorOf(a.c.CreateConsumerGroup(a.T.Context(), metadata.KafkaStream, "archive", name))
	}
	grants := func(a *archive, name string) error { return a.addACL(name, "ALLOW") }
	for name, tt := range map[string]struct {
		create  func(a *archive, name string) error
		down    bool
		commits int // of offsets, which use the emergency space
	}{
		"streams": {create: streams}, "groups": {create: groups}, "ACLs": {create: grants},
		"while it is down": {create: streams, down: true}, "half of the space is left": {create: streams, commits: 700},
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, func(t *testing.T, a *archive) {
				ctx := t.Context()
				a.startSmall(3)
				a.must(groups(a, "old"))
				a.fillDisks(3)
				a.awaitFull(3)
				consumer := wire.SingleConsumer(wire.Name(strings.Repeat("c", 250)))
				for range tt.commits {
					a.must(a.c.StoreConsumerOffset(ctx, consumer, metadata.KafkaStream, "archive", 0, 0))
				}
				if time.Sleep(time.Second); tt.down { // the others have its report
					a.Kill(3)
					time.Sleep(10 * time.Second)
				}
				created, err := -1, error(nil)
				for ; created < 600 && err == nil; created++ {
					err = tt.create(a, fmt.Sprintf("n%0240d", created+1))
					time.Sleep(10 * time.Millisecond)
				}
				if free, _, _ := a.Disks[3].Free(""); !errors.Is(err, wire.ErrCannotWriteToFile) || (created == 0) != (tt.commits > 0) {
					t.Errorf("after %d creations, %d bytes are free: %v", created, free, err)
				}
				if err := groups(a, "old"); !errors.Is(err, client.ErrAlreadyExists) {
					t.Errorf("a consumer that creates its group at each start: %v", err)
				}

				if !tt.down {
					a.Kill(3)
				}
				a.Start(3, fleet.Founder(3, 3))
				a.c = a.Connect(3)
				a.must(a.addACL("intruder", "DENY"))
				a.must(a.c.PurgeTopic(ctx, metadata.KafkaStream, "archive"))
				a.awaitSpace()
				a.Await("a creation", func() bool { return tt.create(a, strings.Repeat("x", 241)) == nil })
			})
		})
	}
}

func (a *archive) addACL(user, permission string) error {
	return fleet.ErrorOf(a.c.CreateACLs(a.T.Context(), wire.CreateACLs{ACLs: []wire.ACL{{
		ResourceType: "TOPIC", PatternType: "LITERAL", Name: "*", Principal: "User:" + user, Host: "*", Operation: "READ", Permission: permission,
	}}}))
}
