package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

func (a *archive) giveUp(object string, force bool) error {
	return a.c.GiveUpObject(a.T.Context(), metadata.KafkaStream, "archive", 0, object, client.GiveUpOptions{Force: force})
}

func TestOnlyAConfirmedLossIsGivenUp(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.startFounders()
		a.configure("remote.storage.enable=true local.retention.bytes=1000000")
		a.write(3)
		a.awaitFiles(2)
		a.Stop(3)
		a.Fault = func(op vfs.Op) error { // it deletes no segment without a checkpoint
			if op.Kind == vfs.OpCreate && strings.Contains(op.Name, "partitions") && strings.Contains(op.Name, "state") {
				return syscall.EIO
			}
			return nil
		}
		a.Start(3, fleet.Founder(3, 3))
		a.Fault = nil
		a.Settle()
		a.write(1)
		a.awaitTiers(0, 3, 4, "")
		names := a.objects.Names("/data/")
		refused := func(object string, force bool, text string) {
			t.Helper()
			if err := a.giveUp(object, force); !errors.Is(err, wire.ErrObjectStore) || !strings.Contains(err.Error(), text) {
				t.Fatalf("got %v, want %q", err, text)
			}
		}
		refused("", true, "does not list")
		refused(strings.Replace(names[1], "/0-0/", "/1-0/", 1), true, "does not list")
		refused(names[1], true, "intact")
		for _, name := range names[1:] {
			a.objects.Lose(name)
		}
		refused(names[3], true, "still local")
		a.objects.SetFaults(simstore.Faults{Down: true})
		refused(names[1], true, "cannot read the object store")
		a.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, _ simstore.Op, name string) error {
			if name == names[1] {
				return objstore.ErrArchived
			}
			return nil
		}})
		refused(names[1], true, "only archived")
		a.objects.SetFaults(simstore.Faults{})
		marker := a.objects.Names("/store-")[0]
		content := a.objects.Lose(marker)
		refused(names[1], true, "marker")
		a.objects.Restore(marker, content)
		a.verify(false)
		a.awaitLost(2)

		refused(names[2], true, "the object before it")
		a.must(a.giveUp(names[1], false))
		refused(names[2], false, `"n3" still has the segment`)
		a.Kill(3)
		refused(names[2], false, `"n3" does not answer`)
		a.must(a.giveUp(names[2], true))
		a.awaitLost(0)
		a.Start(3, fleet.Founder(3, 3))
		a.Settle()
		a.expectOffsets(3, 0, 0, 3)
	})
}

// The lost object has the marker of one aborted transaction, the beginning of another, and a change of the leader epoch.
func TestConsumersPassAGivenUpObject(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		c, ctx, must := startColdTopic(f, true), t.Context(), (&archive{Fleet: f}).must
		early, late := c.kafka.Producer("a"), c.kafka.Producer("b")
		early.Topic, late.Topic = "cold", "cold"
		c.Move(c.Stream, c.Topic, 0, (c.Entry+1)%len(c.S))
		c.Say(0, "first")
		c.kafka.Want("produce", early.Produce(12, 0, 0, "aborted"), nil)
		c.seal()
		c.configure("segment.ms", "86400000")
		c.kafka.Want("abort", early.Abort(5), nil)
		c.Say(0, "lost")
		epoch := c.listOffset(11, -1).LeaderEpoch
		c.Move(c.Stream, c.Topic, 0, (c.Entry+2)%len(c.S))
		c.kafka.Want("produce", late.Produce(12, 0, 0, "aborted"), nil)
		segments := c.Details().Partitions[0].SegmentsCount
		c.configure("segment.ms", "1000")
		f.Await("a seal", func() bool { return c.Details().Partitions[0].SegmentsCount > segments })
		c.kafka.Want("produce", late.Produce(12, 0, 1, "aborted"), nil)
		c.kafka.Want("abort", late.Abort(5), nil)
		c.kafka.Want("produce", early.Produce(12, 0, 0, "last"), nil)
		c.kafka.Want("commit", early.Commit(5), nil)
		c.seal()
		c.offload(9)
		object := c.objects.Names(fmt.Sprintf("%020d-%020d", 2, 5))[0]
		c.objects.Lose(object)

		stream, topic, want := client.ID(0), client.ID(0), []string{"first", "last"}
		must(c.admin.CreateQueue(ctx, stream, topic, "ordered", client.QueueConfig{OrderByKey: true}))
		consumer := c.KafkaClient(0, kgo.ConsumeTopics("cold"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer consumer.Close()
		got := map[string][]string{}
		consume := func(count int) {
			f.Await("the consumers", func() bool {
				soon, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				for _, r := range consumer.PollFetches(soon).Records() {
					got["Kafka"] = append(got["Kafka"], string(r.Value))
				}
				for _, name := range []string{"plain", "ordered"} {
					q := c.admin.Queue(stream, topic, name)
					jobs, _ := q.Receive(ctx, 10, time.Second) // it may fail at the lost object
					for _, job := range jobs {
						got[name] = append(got[name], string(job.Payload))
						must(q.Acknowledge(ctx, job.Accept()))
					}
				}
				return min(len(got["Kafka"]), len(got["plain"]), len(got["ordered"])) >= count
			})
		}
		consume(1)
		must(c.admin.GiveUpObject(ctx, stream, topic, 0, object, client.GiveUpOptions{}))
		consume(2)
		for name, payloads := range got {
			if !slices.Equal(payloads, want) {
				t.Errorf("%s: %q", name, payloads)
			}
		}
		for from := uint64(1); from <= 7; from++ {
			if got, _ := c.Poll(fleet.PollRequest(c.Stream, c.Topic, 0, from, 10)); len(got) != 1 || !strings.Contains(got[0], "last") {
				t.Errorf("poll from %d: %q", from, got)
			}
		}
		if before, end := c.endOfEpoch(epoch-1).EndOffset, c.endOfEpoch(epoch).EndOffset; before > 0 || end != 5 {
			t.Errorf("epoch %d is from %d to %d", epoch, before, end)
		}
	})
}

// Only the middle block of the object is corrupt, so its footer is intact, and an earlier backup has its other messages.
func TestBackupAndRebuildPassAGivenUpObject(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		ctx, vault := t.Context(), fleet.LedgerVault()
		a.Start(1, frequentPoints)
		a.c = a.Connect(1)
		a.must(fleet.ErrorOf(a.c.EnsureTopic(ctx, metadata.KafkaStream, "archive", client.TopicConfig{
			Options: wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(3 << 20)}},
		})))
		a.write(9)
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.awaitFiles(9)
		object := a.objects.Names("/data/")[1]
		intact := a.objects.Corrupt(object, 3<<19)
		if _, err := backup.Create(ctx, a.c, vault, backup.Options{}); !errors.As(err, new(*backup.IncompleteError)) {
			t.Fatal(err)
		}
		a.must(a.giveUp(object, false))
		a.Stop(1)
		a.Start(1, frequentPoints)
		a.c = a.Connect(1)
		a.expectOffsets(1, 0, 0, 1, 2, 6, 7, 8)
		manifest, err := backup.Create(ctx, a.c, vault, backup.Options{})
		a.must(err)
		lost := clusterIn(a.objects, a.Running[1])
		lost.awaitSample(a.Fleet)

		a.loseDisk()
		a.must(backup.Restore(ctx, a.c, vault, manifest))
		a.expectOffsets(1, 0, 0, 1, 2, 3, 5, 6, 7, 8)
		a.loseDisk()
		a.must(fleet.ErrorOf(lost.rebuild(ctx, a.c, backup.RefuseDamage)))
		a.expectOffsets(1, 0, 0, 1, 2, 6, 7, 8)
		a.objects.Restore(object, intact)
		a.loseDisk()
		a.must(fleet.ErrorOf(lost.rebuild(ctx, a.c, backup.RefuseDamage)))
		a.expectFrom(1, 0)
	})
}
