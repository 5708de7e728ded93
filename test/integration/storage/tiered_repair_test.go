package storage

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func (a *archive) verify(deep bool) []wire.ObjectProblem {
	a.T.Helper()
	v, err := a.c.VerifyTier(a.T.Context(), metadata.KafkaStream, "archive", 0, client.VerifyTierOptions{Deep: deep})
	a.must(err)
	return v.Problems
}

func (a *archive) awaitLost(count uint64) {
	a.T.Helper()
	a.Await(fmt.Sprint(count, " lost objects"), func() bool {
		status, err := a.c.ObjectStore(a.T.Context())
		return err == nil && status.MissingObjects == count
	})
}

func (a *archive) tryPoll(c *client.Client, offset uint64) error {
	return fleet.ErrorOf(c.Poll(a.T.Context(), client.PollRequest{
		Stream: metadata.KafkaStream, Topic: "archive", Strategy: wire.FromOffset(offset), Count: 1,
	}))
}

func (a *archive) expectFinding(text string) {
	a.T.Helper()
	a.Await("a finding with "+text, func() bool {
		info, err := a.c.ClusterInfo(a.T.Context(), wire.GetClusterInfo{Health: true})
		return err == nil && strings.Contains(fmt.Sprint(info.Health.Findings), text)
	})
}

func TestLostObjectsAreReplacedOrReported(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.startFounders()
		a.configure("remote.storage.enable=true local.retention.bytes=1000000")
		a.write(2)
		a.awaitFiles(1)
		a.awaitTiers(0, 1, 2, "")
		names := a.objects.Names("/data/")
		offloaded, local := a.objects.Corrupt(names[0], 5000), a.objects.Corrupt(names[1], 5000)
		if a.tryPoll(a.Connect(3, client.WithRouting(false)), 0) == nil {
			t.Fatal("a corrupt object was read")
		}
		a.awaitLost(1)
		a.expectFinding("corrupt or archived objects (1)")
		if p := a.verify(true); len(p) != 2 || p[0].Local || !p[1].Local {
			t.Errorf("problems: %+v", p)
		}
		replaced := func() bool { return bytes.Equal(a.objects.Content(names[1]), local) }
		a.Await("a new upload", replaced)
		a.awaitLost(1)
		a.objects.Restore(names[0], offloaded)
		a.verify(true)
		a.awaitLost(0)

		a.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, _ simstore.Op, name string) error {
			if name == names[0] {
				return objstore.ErrArchived
			}
			return nil
		}})
		if p := a.verify(false); len(p) != 1 || p[0].Cause != "archived" {
			t.Errorf("problems: %+v", p)
		}
		a.awaitLost(1)
		a.objects.SetFaults(simstore.Faults{})

		a.must(a.objects.Delete(t.Context(), a.objects.Names("")))
		a.must(fleet.ErrorOf(a.c.ClaimObjectStore(t.Context(), client.ClaimOptions{AllowEmpty: true})))
		a.Await("an upload to the empty store", replaced)
		a.awaitLost(1)
	})
}

func TestUnverifiedObjectIsRarelyStoredAgain(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true")
		var puts atomic.Int32
		a.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, op simstore.Op, name string) error {
			switch {
			case !strings.Contains(name, "/data/"):
			case op == simstore.Put:
				puts.Add(1)
			case puts.Load() < 2: // the first copy has a key that the node may not use
				return simstore.ErrInjected
			}
			return nil
		}})
		a.write(1)
		if time.Sleep(5 * time.Minute); puts.Load() != 1 {
			t.Errorf("%d uploads", puts.Load())
		}
		a.awaitTiers(0, 0, 1, "")
	})
}

// linkStores gives each of three nodes its own connection to the store.
func (a *archive) linkStores() (links [4]*simstore.Link) {
	for i := range links {
		links[i] = simstore.NewLink(a.objects)
	}
	a.Option = func(i int) fleet.Option { return fleet.WithObjectStore(links[i]) }
	return links
}

func TestOnlyReplicaUsesTheStoreThroughAPeer(t *testing.T) {
	for name, fault := range map[string]simstore.Faults{"denied": {Down: true}, "hanging": {Hang: true}} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, func(t *testing.T, a *archive) {
				links := a.linkStores()
				single := func(c *server.Config) { c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = "1", false }
				a.Start(1, fleet.First, single)
				a.configure("remote.storage.enable=true local.retention.bytes=0")
				a.Start(2, fleet.Joining(1), single)
				a.AwaitReady()
				a.write(1)
				a.awaitTiers(0, 1, 1, "")
				links[1].SetFaults(fault)
				began := time.Now()
				if a.expectFrom(1, 0); time.Since(began) > 3*time.Second {
					t.Errorf("the first read took %v", time.Since(began))
				}
				a.write(1)
				a.awaitTiers(0, 2, 2, "")
				a.expectFinding("although other nodes can")
				name := a.objects.Names("/data/")[1]
				content := a.objects.Lose(name)
				if p := a.verify(true); len(p) != 1 || p[0].Cause != "missing" {
					t.Errorf("problems: %+v", p)
				}
				a.objects.Restore(name, content)
				a.expectFrom(1, 0)

				links[1].SetFaults(simstore.Faults{})
				links[2].SetFaults(fault)
				a.write(1)
				a.awaitTiers(0, 3, 3, "")
			})
		})
	}
}

func TestRestartWithoutAccessIsNotReady(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		links := a.linkStores()
		a.startFounders()
		a.configure("remote.storage.enable=true")
		restart := func() {
			a.Stop(3)
			a.Start(3, fleet.Founder(3, 3))
		}
		links[3].SetFaults(simstore.Faults{Down: true})
		restart()
		a.Await("the cause", func() bool {
			err := a.Running[3].CheckReady()
			if err == nil {
				t.Fatal("the node is ready")
			}
			return strings.Contains(err.Error(), "object store failed")
		})
		links[3].SetFaults(simstore.Faults{})
		a.AwaitReady()

		a.objects.SetFaults(simstore.Faults{Down: true}) // waiting would not help
		restart()
		a.AwaitReady()
	})
}

func TestOnlyALoneOutageMovesLeaders(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		links := a.linkStores()
		a.startFounders()
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.objects.SetFaults(simstore.Faults{Down: true})
		a.write(1)
		part := a.Running[1].Store.Running()[0]
		before := part.Leadership()
		time.Sleep(time.Minute)
		a.objects.SetFaults(simstore.Faults{})
		if a.awaitTiers(0, 1, 1, ""); part.Leadership() != before {
			t.Fatalf("an outage for all nodes has changed %+v to %+v", before, part.Leadership())
		}
		links[before.Leader].SetFaults(simstore.Faults{Down: true})
		a.write(1)
		a.Await("another primary", func() bool { return part.Leadership().Leader != before.Leader })
		a.awaitTiers(0, 2, 2, "")
		a.expectFrom(int(before.Leader), 0)
		a.Await("the status", func() bool {
			status, err := a.c.ObjectStore(t.Context())
			return err == nil && strings.Contains(status.Error, fmt.Sprintf(`"n%d" cannot use`, before.Leader))
		})
	})
}
