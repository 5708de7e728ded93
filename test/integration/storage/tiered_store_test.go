package server

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

const testDeleteDelay = 2 * time.Second

func shortDeleteDelay(c *Config) { c.Tiered.DeleteDelay = testDeleteDelay }

func TestAllNodesMustShareTheStore(t *testing.T) {
	withStores(t, func(t *testing.T, s *storeFixture) {
		s.others[3] = nil
		s.grow(3)
		c := s.connect(2)
		s.wantError(s.createTiered(c, "a"), `node "n3": tiered.location is not set`)
		s.stop(3)
		s.wantError(s.createTiered(c, "a"), `node "n3": no response`)
		s.others[3] = simstore.New()
		s.start(3, joining(1))
		s.settle()
		s.wantError(s.createTiered(c, "a"), `node "n3": tiered.location is not shared`)
		if left := s.shared.Names(""); len(left) > 0 {
			t.Errorf("the refusals have left %v", left)
		}
		s.stop(3)
		delete(s.others, 3)
		s.start(3, joining(1))
		s.settle()
		s.must(s.createTiered(c, "a"))

		s.others[4] = nil
		s.refused(4, "tiered.location is not set", joining(1))
		s.others[4] = simstore.New()
		s.refused(4, "tiered.location is not shared", joining(1))
		delete(s.others, 4)
		s.start(4, joining(1))
		s.settle()

		s.shared.SetFaults(simstore.Faults{Hang: true}) // an outage stops neither a new topic nor a replacement
		s.must(s.createTiered(c, "b"))
		s.wipe(3)
		s.start(3, joining(1))
		s.settle()

		s.stop(3)
		s.others[3] = nil
		s.start(3, joining(1))
		s.wantError(s.awaitFailure(3), "tiered.location is not set")
	})
}

func TestEachEntranceChecksTheStore(t *testing.T) {
	withStores(t, func(t *testing.T, s *storeFixture) {
		s.start(1)
		s.createTopic(1)
		ctx, root := t.Context(), s.connect(1)
		_, err := root.CreateUser(ctx, wire.CreateUser{Username: "guest", Password: "secret", Status: wire.UserActive})
		s.must(err)
		guest, err := client.Connect(ctx, "iggy://guest:secret@"+hostOf(1)+":8090", client.WithDialer(s.dialer()))
		s.must(err)
		defer guest.Close()
		s.shared.SetFaults(simstore.Faults{Down: true})
		tiered := wire.Options{{Key: metadata.KafkaRemoteStorage, Value: wire.StringValue("true")}}
		for name, enable := range map[string]func(*client.Client) error{
			"create": func(c *client.Client) error {
				_, err := c.CreateTopic(ctx, "s", "new", client.TopicConfig{Options: tiered})
				return err
			},
			"update":               func(c *client.Client) error { return c.UpdateTopic(ctx, "s", "t", "t", tiered) },
			"create by Kafka name": func(c *client.Client) error { return s.createTiered(c, "new") },
			"alter configs": func(c *client.Client) error {
				_, err := c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{
					Name: "s.t", Configs: []wire.ConfigChange{{Name: metadata.KafkaRemoteStorage, Value: "true"}},
				})
				return err
			},
			"mirror": func(c *client.Client) error {
				settings := mirrorSettings()
				settings.Configs = map[string]string{metadata.KafkaRemoteStorage: "true"}
				return c.CreateMirror(ctx, settings)
			},
		} {
			before := s.shared.Requests(simstore.Put)
			if err := enable(guest); !errors.Is(err, wire.ErrUnauthorized) || s.shared.Requests(simstore.Put) != before {
				t.Errorf("%s without permission: %v", name, err)
			}
			if err := enable(root); !errors.Is(err, wire.ErrInvalidOptionValue) || s.shared.Requests(simstore.Put) == before {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := root.CreateTopic(ctx, "none", "new", client.TopicConfig{Tiered: true}); !errors.Is(err, wire.ErrStreamIdNotFound) {
			t.Errorf("in a missing stream: %v", err)
		}
		s.awaitStatus(root, "the cause", func(status *wire.ObjectStoreStatus) bool { return status.Error == simstore.ErrInjected.Error() })
	})
}

func TestStoreCheckNeedsEachPermission(t *testing.T) {
	withStores(t, func(_ *testing.T, s *storeFixture) {
		s.start(1)
		c := s.connect(1)
		for denied, want := range map[simstore.Op]string{
			simstore.Put: "denied", simstore.Get: "denied", simstore.Delete: "denied", simstore.List: "s3:ListBucket",
		} {
			s.shared.SetFaults(simstore.Faults{Before: func(_ context.Context, op simstore.Op, name string) error {
				if op == denied || denied == simstore.List && op == simstore.Get && s.shared.Content(name) == nil { // as in S3
					return fs.ErrPermission
				}
				return nil
			}})
			s.wantError(s.createTiered(c, "a"), want)
		}
		s.shared.SetFaults(simstore.Faults{Hang: true})
		s.wantError(s.createTiered(c, "a"), "did not respond")
	})
}

func TestStartWithAnotherStore(t *testing.T) {
	withStores(t, func(t *testing.T, s *storeFixture) {
		s.start(1)
		s.must(s.createTiered(s.connect(1), "a"))
		s.stop(1)
		s.others[1] = nil
		s.refused(1, "tiered.location is not set")
		s.refused(1, "server.WithObjectStore", func(c *Config) { c.Tiered.Location = "s3://bucket" })

		s.shared, s.others = simstore.New(), nil // like a volume that is not mounted
		s.start(1, shortDeleteDelay)
		c := s.connect(1)
		s.awaitStatus(c, "an error", func(status *wire.ObjectStoreStatus) bool { return strings.Contains(status.Error, "marker is missing") })
		s.wantError(errorOf(c.ClaimObjectStore(t.Context(), client.ClaimOptions{})), "volume is mounted")
		if written := s.shared.Names(""); len(written) > 0 {
			t.Errorf("written without the marker: %v", written)
		}
		_, err := c.ClaimObjectStore(t.Context(), client.ClaimOptions{AllowEmpty: true})
		s.must(err)
		s.upload(c, "a")
		s.awaitStatus(c, "the end of the error", func(status *wire.ObjectStoreStatus) bool { return status.Error == "" })

		s.must(s.shared.Delete(t.Context(), s.shared.Names("/store-")))
		s.must(errorOf(c.ClaimObjectStore(t.Context(), client.ClaimOptions{})))
		if markers := s.shared.Names("/store-"); len(markers) != 1 {
			t.Errorf("markers after the claim of a store that has objects: %v", markers)
		}
	})
}

func TestCollectionAcrossAFailover(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		s := newStoreFixture(f)
		for i := 1; i <= 3; i++ {
			s.start(i, founder(i, 3), shortDeleteDelay)
		}
		s.await("a ready cluster", func() bool { return s.running[1].CheckReady() == nil })
		c := s.connect(2)
		s.must(errors.Join(s.createTiered(c, "kept"), s.createTiered(c, "purged"), s.createTiered(c, "deleted")))
		kept := s.upload(c, "kept")
		s.upload(c, "purged")
		s.upload(c, "deleted")
		s.must(c.PurgeTopic(t.Context(), metadata.KafkaStream, "purged"))
		s.must(c.DeleteTopic(t.Context(), metadata.KafkaStream, "deleted"))
		s.stop(1)
		s.await("the collection", func() bool { return slices.Equal(s.shared.Names("/data/"), kept) })
		s.shared.Lose(kept[0])
		s.await("a new upload of the local segment", func() bool { return s.shared.Content(kept[0]) != nil })
		s.awaitStatus(c, "the end of the loss", func(status *wire.ObjectStoreStatus) bool {
			return status.MissingObjects == 0 && status.ForeignClaims == 0
		})
	})
}

func TestOtherClustersKeepTheObjects(t *testing.T) {
	withStores(t, func(t *testing.T, s *storeFixture) {
		s.start(1, shortDeleteDelay)
		original := s.connect(1)
		s.must(s.createTiered(original, "a"))
		objects := s.upload(original, "a")
		s.disks[2] = s.disks[1].KillClone()
		s.start(2, shortDeleteDelay)
		s.start(3, shortDeleteDelay)
		clone, unrelated := s.connect(2), s.connect(3)
		s.must(s.createTiered(unrelated, "a"))
		s.must(unrelated.DeleteTopic(t.Context(), metadata.KafkaStream, "a"))
		s.must(clone.DeleteTopic(t.Context(), metadata.KafkaStream, "a"))
		time.Sleep(5 * testDeleteDelay)
		for c, foreign := range map[*client.Client]bool{original: true, clone: true, unrelated: false} {
			s.awaitStatus(c, "the claims", func(status *wire.ObjectStoreStatus) bool { return (status.ForeignClaims > 0) == foreign })
		}
		if left := s.shared.Names("/data/"); !slices.Equal(left, objects) {
			t.Fatalf("objects: got %v, want %v", left, objects)
		}
		s.stop(2)
		_, err := original.ClaimObjectStore(t.Context(), client.ClaimOptions{})
		s.must(err)
		s.must(original.DeleteTopic(t.Context(), metadata.KafkaStream, "a"))
		s.await("the collection", func() bool { return len(s.shared.Names("/data/")) == 0 })
	})
}

// The metadata leader is elected while the store is full, and finds a foreign claim there.
func TestFullStoreIsClaimedAndCollected(t *testing.T) {
	withStores(t, func(t *testing.T, s *storeFixture) {
		s.start(1, shortDeleteDelay)
		c := s.connect(1)
		s.must(errors.Join(s.createTiered(c, "kept"), s.createTiered(c, "deleted")))
		kept := s.upload(c, "kept")
		s.upload(c, "deleted")
		s.shared.SetFaults(simstore.Faults{Before: func(_ context.Context, op simstore.Op, _ string) error {
			if op == simstore.Put {
				return errors.New("quota exceeded")
			}
			return nil
		}})
		s.shared.Restore(clusterIn(s.shared, s.running[1]).id+"/claims/foreign", []byte("x"))
		s.stop(1)
		s.start(1, shortDeleteDelay)
		c = s.connect(1)
		s.must(c.DeleteTopic(t.Context(), metadata.KafkaStream, "deleted"))
		time.Sleep(3 * testDeleteDelay)
		if slices.Equal(s.shared.Names("/data/"), kept) {
			t.Fatal("objects were deleted despite the foreign claim")
		}
		s.must(errorOf(c.ClaimObjectStore(t.Context(), client.ClaimOptions{})))
		s.await("the collection", func() bool { return slices.Equal(s.shared.Names("/data/"), kept) })
		s.awaitStatus(c, "the error", func(status *wire.ObjectStoreStatus) bool { return strings.Contains(status.Error, "quota exceeded") })
	})
}
