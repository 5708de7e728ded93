package cluster

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// The emptied n3 first meets n1, which has missed that n4 replaced it as a voter. Only n4 still has the last change.
func TestEmptiedNodeWaitsForVoterThatItsFirstPeerMissed(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3))
		}
		f.Settle()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, "s")
			if err == nil { // the only replica of a partition keeps n1 in the cluster
				_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
			}
			return err
		})
		f.Stop(1)
		f.Start(4, fleet.Joining(2))
		f.Await("the start of the drain", func() bool { return f.Running[2].Drain(context.Background(), "n1", false) == nil })
		f.Await("n4 to replace n1 as a voter", func() bool {
			members := f.Running[2].Host.Group(replica.MetadataGroup).Mover().Members()
			return members.IsVoter(members.OnNode(4)) && !members.IsVoter(1)
		})
		f.Stop(2)
		f.With(3, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, "last")
			return err
		})
		f.Stop(4)
		f.Wipe(3)

		f.Start(1, fleet.Founder(1, 3))
		f.Start(3, fleet.Founder(3, 3))
		f.Await("n3 to reach n1", func() bool { return f.Running[3].Host.Alive(1) })
		f.Start(2, fleet.Founder(2, 3))
		time.Sleep(time.Minute) // virtual: n2 campaigns, and must not be elected
		f.Start(4, fleet.Joining(2))
		f.Await("the last change on n2", func() bool { return f.Running[2].Catalog().Stream(wire.Name("last")) != nil })
	})
}

// The two emptied nodes cannot reach each other, so neither knows whether the other has met a node with a newer table.
func TestRecoveryOfMetadataWaitsForEveryTable(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.Wipe(2, 3)
		f.CutLinks(true, 2, 3)
		f.Start(2, fleet.Joining(1))
		f.Start(3, fleet.Joining(1))
		time.Sleep(time.Minute) // virtual: n1 campaigns, and relays
		obstacle := f.Running[2].RecoveryObstacle()
		if !strings.Contains(obstacle, "check the network to n3") {
			t.Fatalf("the obstacle is %q", obstacle)
		}
		f.CutLinks(false, 2, 3)
		f.Settle()
		f.Expect(1, "a")
	})
}

// Only n4 knows that it has joined, and only from its table. The history that goes on without the join must not make it a member.
func TestJoinThatTheMetadataHasLostBlocksNoRecovery(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3))
		}
		f.Settle()
		f.Stop(3)
		// The join gets a higher index than the starts on the new disks, whose change of the table would supersede it.
		for range 10 {
			f.LoginFrames011(1)
		}
		f.Start(4, fleet.Joining(1))
		f.Await("the join", func() bool { return f.Running[4].Catalog().NodeTable().Node(3) != nil })
		f.Kill(4)
		err := f.Disks[4].RemoveAll(filepath.Join(fleet.DataDir, "metadata"))
		if err != nil {
			t.Fatal(err)
		}
		f.Wipe(1, 2)
		f.Start(4, fleet.Joining(1, 3))
		for i := 3; i >= 1; i-- {
			f.Start(i, fleet.Founder(i, 3))
		}
		f.CreateTopic(3)
		time.Sleep(10 * time.Second) // virtual: n3 would add the learner
		if id := f.Running[3].Host.Group(replica.MetadataGroup).Mover().Members().OnNode(4); id != 0 {
			t.Errorf("n4 is a member of the metadata group, as %#x", id)
		}

		// A change of the node table shows that n4 does not belong, and the next recovery election must not wait for it.
		for range 20 {
			f.LoginFrames011(3)
		}
		f.Stop(2)
		f.Start(2, fleet.Founder(2, 3), func(c *server.Config) { c.Zone = "b" })
		f.AwaitRemoved(4)
		f.Wipe(1, 2)
		f.Kill(3)
		for i := 3; i >= 1; i-- {
			f.Start(i, fleet.Founder(i, 3))
		}
		f.With(3, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, "after")
			return err
		})
	})
}
