package server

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
	"github.com/whippetmq/whippet/wire"
)

// terms describes the terms of all groups.
func terms(r *badDiskRig) string {
	var b strings.Builder
	host := r.fleet.running[2].Host
	for _, id := range slices.Sorted(slices.Values(host.RecordedGroups())) {
		fmt.Fprint(&b, id, ":", host.Group(id).Status().Term, " ")
	}
	return b.String()
}

func TestFollowerWithAHungDiskReturnsTheLatestOffset(t *testing.T) {
	t.Parallel()
	runBadDiskRig(t, func(r *badDiskRig) {
		unrouted, consumer := r.fleet.connect(3, client.WithRouting(false)), wire.SingleConsumer(wire.Name("c"))
		defer unrouted.Close()
		for offset := range uint64(2) {
			if _, err := r.admin.Send(r.ctx, "s", "p", wire.PartitionID(0), client.Message{Payload: []byte("m")}); err != nil {
				r.t.Fatal(err)
			}
			if err := r.admin.StoreConsumerOffset(r.ctx, consumer, "s", "p", 0, offset); err != nil {
				r.t.Fatal(err)
			}
			if got, err := unrouted.ConsumerOffset(r.ctx, consumer, "s", "p", 0); err != nil || got.StoredOffset != offset {
				r.t.Errorf("after the commit of %d: %+v, %v", offset, got, err)
			}
			r.delays[3].Store(&diskDelay{time.Hour, []vfs.OpKind{vfs.OpWrite, vfs.OpSync}})
		}
	})
}

func TestClientsAreServedBesideABadDisk(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]*diskDelay{
		"flushes hang":  {time.Hour, []vfs.OpKind{vfs.OpSync}},
		"writes hang":   {time.Hour, []vfs.OpKind{vfs.OpWrite, vfs.OpRead}},
		"flushes crawl": {700 * time.Millisecond, []vfs.OpKind{vfs.OpSync}},
		"full":          nil,
	} {
		t.Run(name, func(t *testing.T) {
			runBadDiskRig(t, func(r *badDiskRig) {
				kafka := r.kafkaClient(1, kgo.MetadataMinAge(250*time.Millisecond))
				context.AfterFunc(r.ctx, kafka.Close)
				produces := r.repeat("produce", func(int) error { return kafka.ProduceSync(r.ctx, &kgo.Record{Topic: "s.k"}).FirstErr() })
				session := 1
				if name == "flushes crawl" {
					session = 2 // a slow node keeps its sessions, and they follow the metadata at its pace
				}
				persisted, meters := r.sendPersisted(), r.startWorkload(session)
				meters["persisted sends"], meters["Kafka"] = persisted, produces
				if r.delays[1].Store(delay); delay == nil {
					r.disks[1].SetCapacity(r.disks[1].Used())
				}
				time.Sleep(failoverPace)
				r.useNewClient(2, 3)
				time.Sleep(2 * clientStallLimit)
				r.expectNoStall(meters, clientStallLimit)
				for _, n := range r.fleet.running[2].Broker.NodeFaults() {
					if n.Condition.CanWrite() == (n.Name == "n1") {
						r.t.Errorf("n2 sees %s as: %v", n.Name, n.Condition)
					}
				}

				began := time.Now()
				if _, err := r.admin.EnsureTopic(r.ctx, "s", "new", client.TopicConfig{Partitions: 3}); err != nil {
					r.t.Error(err)
				}
				if _, err := r.admin.ClusterStatus(r.ctx, true); err != nil || time.Since(began) > clientStallLimit {
					r.t.Errorf("a new topic and the status took %v: %v", time.Since(began), err)
				}
				if r.transferToFirst("t") == nil || r.transferToFirst("") == nil {
					r.t.Error("the node leads before it has recovered")
				}
				if _, err := r.admin.TransferLeader(r.ctx, wire.TransferLeader{Kind: wire.TransferMetadata}); err != nil {
					r.t.Errorf("a transfer to any other node: %v", err)
				}
				r.delays[1].Store(nil)
				r.disks[1].SetCapacity(0)
				r.await("the recovery", func() bool { return r.transferToFirst("p") == nil })
			})
		})
	}
}

func TestLeadersStayWhenAllDisksAreSlow(t *testing.T) {
	t.Parallel()
	runBadDiskRig(t, func(r *badDiskRig) {
		r.sendPersisted()
		time.Sleep(time.Second)
		before := terms(r)
		for _, by := range []time.Duration{400 * time.Millisecond, 1500 * time.Millisecond, time.Hour, 0} {
			for node := 1; node <= 3; node++ {
				r.delays[node].Store(&diskDelay{by + by/time.Duration(node), []vfs.OpKind{vfs.OpSync}})
			}
			if time.Sleep(5 * time.Second); terms(r) != before {
				r.t.Fatalf("with flushes of %v, the terms went from %s to %s", by, before, terms(r))
			}
		}
	})
}

func TestQueueDoesNotKeepAPrimaryOnASlowDisk(t *testing.T) {
	t.Parallel()
	runBadDiskRig(t, func(r *badDiskRig) {
		if err := r.admin.EnsureQueue(r.ctx, "s", "p", "q", client.QueueConfig{}); err != nil {
			r.t.Fatal(err)
		}
		r.sendPersisted()
		if locked, err := r.admin.Queue("s", "p", "q").Receive(r.ctx, 1, time.Second); len(locked) != 1 {
			r.t.Fatalf("no delivery: %v", err)
		}
		r.delays[1].Store(&diskDelay{850 * time.Millisecond, []vfs.OpKind{vfs.OpSync}})
		slow := r.fleet.running[1]
		r.await("the detection", func() bool { return slow.Host.Condition(slow.Self).Stalled() })
		detected := time.Now()
		if r.await("the transfers", func() bool { return !slow.Host.LeadsAny() }); time.Since(detected) > 700*time.Millisecond {
			r.t.Errorf("the transfers took %v", time.Since(detected))
		}
	})
}

// A hung shard never withdraws its announcement, and the new leader announces itself only to the other nodes.
func TestSuccessorOfAHungLeaderStopsListingIt(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		r := &badDiskRig{failoverRig: &failoverRig{fleet: f, ctx: t.Context()}}
		led := f.startWithTopic(client.TopicConfig{Partitions: 3}, withKafka, r.mountDisk)
		c := f.loginFrames011(3)
		c.do(c.sendRequest(led[3][0]))
		time.Sleep(time.Second) // virtual; an idle shard writes on its own goroutine
		r.delays[3].Store(&diskDelay{time.Hour, []vfs.OpKind{vfs.OpWrite, vfs.OpSync}})
		c.start(c.sendRequest(led[3][0]))
		time.Sleep(faultSettles)
		if n1, n2 := f.askForBrokers(1), f.askForBrokers(2); n1 != 2 || n2 != 2 {
			t.Errorf("n1 lists %d brokers and n2 %d, want 2", n1, n2)
		}
	})
}

func TestDiscardedPartitionAvoidsAHungDisk(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		r := &badDiskRig{failoverRig: &failoverRig{fleet: f, ctx: t.Context()}}
		single := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
		led := f.startWithTopic(client.TopicConfig{Partitions: 24, Options: single}, r.mountDisk)
		f.wipe(2)
		f.start(2, founder(2, 3), r.mountDisk)
		f.await("the failure", func() bool { return f.running[2].Condition() == "8 fenced" })
		r.delays[3].Store(&diskDelay{time.Hour, []vfs.OpKind{vfs.OpSync}})
		c := f.connect(1)
		f.await("the detection", f.running[1].Mesh.Node(3).Hung)
		for _, id := range led[2] {
			if err := c.DiscardPartition(r.ctx, "s", "t", id); err != nil {
				t.Fatal(err)
			}
			if f.running[1].Catalog().KafkaTopic("s.t").Partitions[id].Holds(2) {
				t.Errorf("the only replica of partition %d is on the hung disk", id)
			}
		}
	})
}
