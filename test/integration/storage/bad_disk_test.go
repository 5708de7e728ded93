package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// terms describes the terms of all groups.
func terms(r *fleet.BadDiskRig) string {
	var b strings.Builder
	host := r.Fleet.Running[2].Host
	for _, id := range slices.Sorted(slices.Values(host.RecordedGroups())) {
		fmt.Fprint(&b, id, ":", host.Group(id).Status().Term, " ")
	}
	return b.String()
}

func TestFollowerWithAHungDiskReturnsTheLatestOffset(t *testing.T) {
	t.Parallel()
	fleet.RunBadDiskRig(t, func(r *fleet.BadDiskRig) {
		unrouted, consumer := r.Fleet.Connect(3, client.WithRouting(false)), wire.SingleConsumer(wire.Name("c"))
		defer unrouted.Close()
		for offset := range uint64(2) {
			if _, err := r.Admin.Send(r.Ctx, "s", "p", wire.PartitionID(0), client.Message{Payload: []byte("m")}); err != nil {
				r.T.Fatal(err)
			}
			if err := r.Admin.StoreConsumerOffset(r.Ctx, consumer, "s", "p", 0, offset); err != nil {
				r.T.Fatal(err)
			}
			if got, err := unrouted.ConsumerOffset(r.Ctx, consumer, "s", "p", 0); err != nil || got.StoredOffset != offset {
				r.T.Errorf("after the commit of %d: %+v, %v", offset, got, err)
			}
			r.Delays[3].Store(&fleet.DiskDelay{By: time.Hour, Kinds: []vfs.OpKind{vfs.OpWrite, vfs.OpSync}})
		}
	})
}

func TestClientsAreServedBesideABadDisk(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]*fleet.DiskDelay{
		"flushes hang":  {By: time.Hour, Kinds: []vfs.OpKind{vfs.OpSync}},
		"writes hang":   {By: time.Hour, Kinds: []vfs.OpKind{vfs.OpWrite, vfs.OpRead}},
		"flushes crawl": {By: 700 * time.Millisecond, Kinds: []vfs.OpKind{vfs.OpSync}},
		"full":          nil,
	} {
		t.Run(name, func(t *testing.T) {
			fleet.RunBadDiskRig(t, func(r *fleet.BadDiskRig) {
				kafka := r.KafkaClient(1, kgo.MetadataMinAge(250*time.Millisecond))
				context.AfterFunc(r.Ctx, kafka.Close)
				produces := r.Repeat("produce", func(int) error { return kafka.ProduceSync(r.Ctx, &kgo.Record{Topic: "s.k"}).FirstErr() })
				session := 1
				if name == "flushes crawl" {
					session = 2 // a slow node keeps its sessions, and they follow the metadata at its pace
				}
				persisted, meters := r.SendPersisted(), r.StartWorkload(session)
				meters["persisted sends"], meters["Kafka"] = persisted, produces
				if r.Delays[1].Store(delay); delay == nil {
					r.Disks[1].SetCapacity(r.Disks[1].Used())
				}
				time.Sleep(fleet.FailoverPace)
				r.UseNewClient(2, 3)
				time.Sleep(2 * fleet.ClientStallLimit)
				r.ExpectNoStall(meters, fleet.ClientStallLimit)
				for _, n := range r.Fleet.Running[2].Broker.NodeFaults() {
					if n.Condition.CanWrite() == (n.Name == "n1") {
						r.T.Errorf("n2 sees %s as: %v", n.Name, n.Condition)
					}
				}

				began := time.Now()
				if _, err := r.Admin.EnsureTopic(r.Ctx, "s", "new", client.TopicConfig{Partitions: 3}); err != nil {
					r.T.Error(err)
				}
				if _, err := r.Admin.ClusterStatus(r.Ctx, true); err != nil || time.Since(began) > fleet.ClientStallLimit {
					r.T.Errorf("a new topic and the status took %v: %v", time.Since(began), err)
				}
				if r.TransferToFirst("t") == nil || r.TransferToFirst("") == nil {
					r.T.Error("the node leads before it has recovered")
				}
				if _, err := r.Admin.TransferLeader(r.Ctx, wire.TransferLeader{Kind: wire.TransferMetadata}); err != nil {
					r.T.Errorf("a transfer to any other node: %v", err)
				}
				r.Delays[1].Store(nil)
				r.Disks[1].SetCapacity(0)
				r.Await("the recovery", func() bool { return r.TransferToFirst("p") == nil })
			})
		})
	}
}

// Of four nodes in three zones, two share one zone's storage.
func TestLeadersLeaveHalfOfTheDisksWhenTheyHang(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		ctx, cancel := context.WithCancel(t.Context())
		r := &fleet.BadDiskRig{FailoverRig: &fleet.FailoverRig{Fleet: f, Ctx: ctx}}
		defer r.Running.Wait()
		defer cancel()
		for i, zone := range []string{"a", "b", "c", "a"} {
			f.Start(i+1, fleet.Founder(i+1, 4), r.MountDisk, func(c *server.Config) { c.Zone = zone })
		}
		f.Settle()
		r.Admin = f.Connect(2)
		_, err := r.Admin.EnsureTopic(ctx, "s", "p", client.TopicConfig{Partitions: 4, Persisted: true})
		if err != nil {
			t.Fatal(err)
		}
		f.Await("three voters of the metadata", func() bool { return len(f.Running[2].Store.Metadata().Voters()) == 3 })
		f.Await("the metadata on n1", func() bool { return r.TransferToFirst("") == nil })
		meters := map[string]*fleet.StallMeter{}
		for id := range uint32(4) {
			name := fmt.Sprint("sends to partition ", id)
			c := f.Connect(2)
			meters[name] = r.Repeat(name, func(int) error {
				_, err := c.Send(ctx, "s", "p", wire.PartitionID(id), client.Message{Payload: []byte("m")})
				return err
			})
		}
		meters["metadata changes"] = r.Repeat("create a stream", func(i int) error {
			_, err := r.Admin.CreateStream(ctx, fmt.Sprint("s", i))
			return err
		})
		for name, m := range meters {
			f.Await(name, m.Started)
		}
		hang := &fleet.DiskDelay{By: time.Hour, Kinds: []vfs.OpKind{vfs.OpSync}}
		r.Delays[1].Store(hang)
		r.Delays[4].Store(hang)
		const stallLimit = 10*time.Second + fleet.ClientStallLimit // the detection, then an ordinary failover
		time.Sleep(2 * stallLimit)
		r.ExpectNoStall(meters, stallLimit)
	})
}

// A busy node finds its disk hung before the idle ones do. A vote needs a flush, so an election among them would never end.
func TestLeadersStayWhereMostDisksOfAPartitionHang(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := &fleet.BadDiskRig{FailoverRig: &fleet.FailoverRig{Fleet: f, Ctx: t.Context()}}
		for i := 1; i <= 5; i++ {
			f.Start(i, fleet.Founder(i, 5), r.MountDisk)
		}
		f.Settle()
		c := f.Connect(1)
		single := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
		topics := map[string]client.TopicConfig{"idle": {Partitions: 10}, "t": {Partitions: 5, Persisted: true, Options: single}}
		for name, cfg := range topics {
			_, err := c.EnsureTopic(r.Ctx, "s", name, cfg)
			if err != nil {
				t.Fatal(err)
			}
		}
		busy := f.Running[1]
		needsHungPeer := func(p metadata.Partition) bool { return busy.Primary(p) == busy.Self && (p.Holds(1) || p.Holds(2)) }
		idle := busy.Catalog().KafkaTopic("s.idle").Partitions
		f.Await("a primary on n1", func() bool { return slices.ContainsFunc(idle, needsHungPeer) })
		kept := idle[slices.IndexFunc(idle, needsHungPeer)]
		local := slices.IndexFunc(busy.Catalog().KafkaTopic("s.t").Partitions, func(p metadata.Partition) bool { return p.Holds(0) })
		sender := f.LoginFrames011(1)
		time.Sleep(time.Minute) // virtual; the flushes in the background end

		for i := 1; i <= 3; i++ {
			r.Delays[i].Store(&fleet.DiskDelay{By: time.Hour, Kinds: []vfs.OpKind{vfs.OpSync}})
		}
		sender.Start(sender.SendRequest(uint32(local)))
		f.Await("the detection", f.Running[5].Mesh.Node(1).Hung)
		time.Sleep(fleet.FaultSettles)
		if busy.Primary(kept) != busy.Self {
			t.Errorf("n1 no longer leads partition %d on %v", kept.ID, kept.Members)
		}
	})
}

func TestLeadersStayWhenAllDisksAreSlow(t *testing.T) {
	t.Parallel()
	fleet.RunBadDiskRig(t, func(r *fleet.BadDiskRig) {
		r.SendPersisted()
		time.Sleep(time.Second)
		before := terms(r)
		for _, by := range []time.Duration{400 * time.Millisecond, 1500 * time.Millisecond, time.Hour, 0} {
			for node := 1; node <= 3; node++ {
				r.Delays[node].Store(&fleet.DiskDelay{By: by + by/time.Duration(node), Kinds: []vfs.OpKind{vfs.OpSync}})
			}
			if time.Sleep(5 * time.Second); terms(r) != before {
				r.T.Fatalf("with flushes of %v, the terms went from %s to %s", by, before, terms(r))
			}
		}
	})
}

func TestQueueDoesNotKeepAPrimaryOnASlowDisk(t *testing.T) {
	t.Parallel()
	fleet.RunBadDiskRig(t, func(r *fleet.BadDiskRig) {
		if err := r.Admin.EnsureQueue(r.Ctx, "s", "p", "q", client.QueueConfig{}); err != nil {
			r.T.Fatal(err)
		}
		r.SendPersisted()
		if locked, err := r.Admin.Queue("s", "p", "q").Receive(r.Ctx, 1, time.Second); len(locked) != 1 {
			r.T.Fatalf("no delivery: %v", err)
		}
		r.Delays[1].Store(&fleet.DiskDelay{By: 850 * time.Millisecond, Kinds: []vfs.OpKind{vfs.OpSync}})
		slow := r.Fleet.Running[1]
		r.Await("the detection", func() bool { return slow.Host.Condition(slow.Self).Stalled() })
		detected := time.Now()
		if r.Await("the transfers", func() bool { return !slow.Host.LeadsAny() }); time.Since(detected) > 700*time.Millisecond {
			r.T.Errorf("the transfers took %v", time.Since(detected))
		}
	})
}

// A hung shard never withdraws its announcement, and the new leader announces itself only to the other nodes.
func TestSuccessorOfAHungLeaderStopsListingIt(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := &fleet.BadDiskRig{FailoverRig: &fleet.FailoverRig{Fleet: f, Ctx: t.Context()}}
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3}, fleet.WithKafka, r.MountDisk)
		c := f.LoginFrames011(3)
		c.Do(c.SendRequest(led[3][0]))
		time.Sleep(time.Second) // virtual; an idle shard writes on its own goroutine
		r.Delays[3].Store(&fleet.DiskDelay{By: time.Hour, Kinds: []vfs.OpKind{vfs.OpWrite, vfs.OpSync}})
		c.Start(c.SendRequest(led[3][0]))
		time.Sleep(fleet.FaultSettles)
		if n1, n2 := f.AskForBrokers(1), f.AskForBrokers(2); n1 != 2 || n2 != 2 {
			t.Errorf("n1 lists %d brokers and n2 %d, want 2", n1, n2)
		}
	})
}

func TestDiscardedPartitionAvoidsAHungDisk(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := &fleet.BadDiskRig{FailoverRig: &fleet.FailoverRig{Fleet: f, Ctx: t.Context()}}
		single := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
		led := f.StartWithTopic(client.TopicConfig{Partitions: 24, Options: single}, r.MountDisk)
		f.Wipe(2)
		f.Start(2, fleet.Founder(2, 3), r.MountDisk)
		f.Await("the failure", func() bool { return f.Running[2].Condition() == "8 fenced" })
		r.Delays[3].Store(&fleet.DiskDelay{By: time.Hour, Kinds: []vfs.OpKind{vfs.OpSync}})
		c := f.Connect(1)
		f.Await("the detection", f.Running[1].Mesh.Node(3).Hung)
		for _, id := range led[2] {
			if err := c.DiscardPartition(r.Ctx, "s", "t", id); err != nil {
				t.Fatal(err)
			}
			if f.Running[1].Catalog().KafkaTopic("s.t").Partitions[id].Holds(2) {
				t.Errorf("the only replica of partition %d is on the hung disk", id)
			}
		}
	})
}

// The former primary still answers its peers, so only the election shows that its reply is not worth waiting for.
func TestReceiveLeavesAPrimaryWhoseDiskHangs(t *testing.T) {
	t.Parallel()
	fleet.RunBadDiskRig(t, func(r *fleet.BadDiskRig) {
		err := r.Admin.EnsureQueue(r.Ctx, "s", "t", "q", client.QueueConfig{OrderByKey: true})
		if err == nil {
			job := client.Message{Payload: []byte("job")}
			_, err = r.Admin.Send(r.Ctx, "s", "t", wire.PartitionID(0), job, job) // the hung node may log a lock on the first
		}
		if err != nil {
			r.T.Fatal(err)
		}
		q := r.Fleet.Connect(2, client.WithRouting(false)).Queue("s", "t", "q")
		r.Delays[1].Store(&fleet.DiskDelay{By: time.Hour, Kinds: []vfs.OpKind{vfs.OpWrite, vfs.OpSync}})
		began := time.Now()
		jobs, err := q.Receive(r.Ctx, 1, time.Minute)
		if len(jobs) != 1 || time.Since(began) >= 3*time.Second {
			r.T.Errorf("received %d jobs after %v: %v", len(jobs), time.Since(began), err)
		}
	})
}

// The only replica keeps its leadership, although its node applies the metadata late.
func TestAcknowledgementDoesNotWaitForTheMetadataOfASlowNode(t *testing.T) {
	t.Parallel()
	fleet.RunBadDiskRig(t, func(r *fleet.BadDiskRig) {
		c := r.Fleet.Connect(2, client.WithRouting(false))
		_, err := c.EnsureTopic(r.Ctx, "s", "single", client.TopicConfig{Partitions: 3, ReplicationFactor: 1, WriteCaching: true})
		if err == nil {
			err = c.EnsureQueue(r.Ctx, "s", "single", "q", client.QueueConfig{})
		}
		if err != nil {
			r.T.Fatal(err)
		}
		partitions := r.Fleet.Running[2].Catalog().KafkaTopic("s.single").Partitions
		onThird := partitions[slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(2) })]
		_, err = c.Send(r.Ctx, "s", "single", wire.PartitionID(onThird.ID), client.Message{Payload: []byte("job")})
		if err != nil {
			r.T.Fatal(err)
		}
		q := c.Queue("s", "single", "q")
		jobs, err := q.Receive(r.Ctx, 1, time.Minute)
		if len(jobs) != 1 {
			r.T.Fatalf("no delivery: %v", err)
		}
		r.Delays[3].Store(&fleet.DiskDelay{By: 20 * time.Second, Kinds: []vfs.OpKind{vfs.OpSync}})
		for i := range 3 {
			_, err = c.CreateStream(r.Ctx, fmt.Sprint("later", i))
			if err != nil {
				r.T.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
		defer cancel()
		err = q.Acknowledge(ctx, jobs[0].Accept())
		if err != nil {
			r.T.Error(err)
		}
		if r.Fleet.Running[3].Catalog().Index() >= r.Fleet.Running[2].Catalog().Index() {
			r.T.Error("the metadata of n3 does not lag")
		}
	})
}
