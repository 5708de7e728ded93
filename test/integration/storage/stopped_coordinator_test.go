package storage

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func coordinatorHealth(f *fleet.Fleet) string {
	var info *wire.ClusterInfo
	f.With(1, func(ctx context.Context, c *client.Client) (err error) {
		info, err = c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		return err
	})
	return fmt.Sprint(info.Health.Findings)
}

// wantStoppedCoordinator checks that node 1 tells clients and operators how to recover the coordinator of a name, and serves the others.
func wantStoppedCoordinator(f *fleet.Fleet, k *fleet.RawKafka, log *fleet.LogText, name string) {
	f.T.Helper()
	clear(k.Conns)
	remedy := fmt.Sprint("whippet partition recover kafka __consumer_offsets ", metadata.CoordinatorOf(name))
	time.Sleep(70 * time.Second) // virtual: it must stay stopped
	find := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: name}
	found := k.At(fleet.KafkaAddressOf(1)).Call(find).(*kmsg.FindCoordinatorResponse)
	k.Want("FindCoordinator", found.ErrorCode, kerr.CoordinatorNotAvailable)
	fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: name}
	k.Want("OffsetFetch", k.At(fleet.KafkaAddressOf(1)).Call(fetch).(*kmsg.OffsetFetchResponse).ErrorCode, kerr.NotCoordinator)
	advice := remedy
	if len(f.Running) > 1 {
		advice = "whippet cluster health"
	}
	if !strings.Contains(*found.ErrorMessage, advice) {
		f.T.Errorf("the error lacks %q: %s", advice, *found.ErrorMessage)
	}
	for where, text := range map[string]string{"log": log.String(), "health": coordinatorHealth(f)} {
		if !strings.Contains(text, remedy) {
			f.T.Errorf("the %s lacks the remedy: %s", where, text)
		}
	}
	if offline := f.Running[1].Admin.Transactions.TransactionMetrics().OfflineCoordinators; offline != 1 {
		f.T.Errorf("%d coordinators count as offline", offline)
	}
	k.Producer("other")
}

func recoverCoordinator(f *fleet.Fleet, name string, force bool) {
	f.T.Helper()
	f.With(1, func(ctx context.Context, c *client.Client) error {
		id := uint32(metadata.CoordinatorOf(name))
		_, err := c.RecoverPartition(ctx, metadata.KafkaStream, wire.CoordinatorTopic, id, client.RecoverOptions{Force: force})
		return err
	})
}

func TestCoordinatorStopsIfItsLogEndsBeforeACorruptCheckpoint(t *testing.T) {
	t.Parallel()
	for _, founders := range []int{1, 3} {
		t.Run(fmt.Sprint(founders, " founders"), func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				log := new(fleet.LogText)
				f.Log = slog.NewTextHandler(log, nil)
				start := func(i int) { f.Start(i, fleet.Founder(i, founders), fleet.WithKafka) }
				for i := 1; i <= founders; i++ {
					start(i)
				}
				f.Settle()
				k := fleet.NewRawKafka(f, 1)
				k.Producer("billing")
				for i := founders; i > 1; i-- {
					f.Remove(1, i)
				}
				clear(k.Conns)
				truncateBeforeCorruptCheckpoint(f, k, "billing")
				start(1)
				wantStoppedCoordinator(f, k, log, "billing")
				f.With(1, func(ctx context.Context, c *client.Client) error {
					id := uint32(metadata.CoordinatorOf("billing"))
					report, err := c.RecoverPartition(ctx, metadata.KafkaStream, wire.CoordinatorTopic, id, client.RecoverOptions{DryRun: true})
					if err == nil && report.Copies[0].Current {
						t.Error("the recovery reports no loss")
					}
					return err
				})
				recoverCoordinator(f, "billing", true)
				k.Producer("billing")
				f.Stop(1)
				start(1)
				clear(k.Conns)
				k.Producer("billing")
			})
		})
	}
}

// The coordinator's checkpoint, or its founders, name voters that have been removed.
func TestCoordinatorWithFormerVotersStopsAtACorruptTail(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, nil)
		start := func(i int) { f.Start(i, fleet.Founder(i, 3), fleet.WithKafka) }
		for i := 1; i <= 3; i++ {
			start(i)
		}
		f.Settle()
		k := fleet.NewRawKafka(f, 1)
		k.Producer("billing")
		f.Remove(1, 3)
		f.Remove(1, 2)
		clear(k.Conns)
		k.Producer("billing")
		f.Kill(1)
		dir := fmt.Sprintf("coordinators/%d-*/", metadata.CoordinatorOf("billing"))
		file := f.Only(1, dir+"*/*.log")
		f.FlipBits(1, file, int64(len(bytes.TrimRight(f.ReadFile(1, file), "\x00"))-1), 0x55)
		for _, checkpoint := range f.Glob(1, dir+"*.ckpt") {
			f.FlipBits(1, checkpoint, 16, 0x55)
		}
		start(1)
		wantStoppedCoordinator(f, k, log, "billing")
		recoverCoordinator(f, "billing", true)
		k.Producer("billing")
	})
}

// truncateBeforeCorruptCheckpoint stops n1, and damages the coordinator of a transactional id.
func truncateBeforeCorruptCheckpoint(f *fleet.Fleet, k *fleet.RawKafka, name string) {
	k.Producer(name)
	dir := fmt.Sprintf("coordinators/%d-*/", metadata.CoordinatorOf(name))
	file := f.Only(1, dir+"*/*.log")
	end := len(f.ReadFile(1, file))
	for range 20 {
		k.Producer(name)
	}
	f.Stop(1)
	err := vfs.ReplaceFile(f.Disks[1], file, f.ReadFile(1, file)[:end+1])
	if err != nil {
		f.T.Fatal(err)
	}
	for _, checkpoint := range f.Glob(1, dir+"*.ckpt") {
		f.FlipBits(1, checkpoint, 16, 0x55)
	}
}

func TestCoordinatorWithABadSectorIsNotRestartedAgainAndAgain(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, nil)
		start := func() {
			f.StartStandalone(fleet.WithKafka, func(c *server.Config) { c.Kafka.Address = fleet.KafkaAddressOf(1) })
		}
		start()
		k := fleet.NewRawKafka(f, 1)
		for range 200 {
			k.Producer("billing")
		}
		f.Kill(1)
		file := f.Only(1, fmt.Sprintf("coordinators/%d-*/*/*.log", metadata.CoordinatorOf("billing")))
		f.EmptyJournal(1)
		if !f.Disks[1].BreakSector(file, int64(len(f.ReadFile(1, file))/2)) {
			t.Fatal("no sector was broken")
		}
		start()
		wantStoppedCoordinator(f, k, log, "billing")
		restarts := strings.Count(log.String(), "restarting a replica")
		if restarts > 0 {
			t.Errorf("%d restarts", restarts)
		}
	})
}

func TestCoordinatorStopsAtCorruption(t *testing.T) {
	t.Parallel()
	for name, corrupt := range map[string]func(f *fleet.Fleet, file string, data []byte){
		"old decision": func(f *fleet.Fleet, file string, data []byte) {
			f.FlipBits(1, file, int64(bytes.Index(data, []byte("\x08\x07\x00\x00\x00billing"))+6), 1)
		},
		"tail": func(f *fleet.Fleet, file string, data []byte) {
			for at := len(data) - 160; at < len(data); at++ {
				f.FlipBits(1, file, int64(at), 0x55)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				log := new(fleet.LogText)
				f.Log = slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
				start := func() {
					f.StartStandalone(fleet.WithKafka, func(c *server.Config) { c.Kafka.Address = fleet.KafkaAddressOf(1) })
				}
				start()
				k := fleet.NewRawKafka(f, 1)
				p := k.Producer("billing")
				for i := range int32(3) {
					k.Want("add", p.Add(3, 0), nil)
					if k.Want("produce", p.Produce(9, 0, i, fmt.Sprint(i)), nil); i < 2 {
						k.Want("add offsets", p.AddOffsets(3, p.Name), nil)
						k.Want("offset", p.SendOffset(3, p.Name, int64(i)), nil)
						k.Want("commit", p.Commit(3), nil)
					}
				}
				f.Kill(1)
				file := f.Only(1, fmt.Sprintf("coordinators/%d-*/*/*.log", metadata.CoordinatorOf(p.Name)))
				corrupt(f, file, f.ReadFile(1, file))
				start()
				f.Stop(1) // no checkpoint may hide the loss
				start()
				wantStoppedCoordinator(f, k, log, p.Name)

				recoverCoordinator(f, p.Name, name == "tail")
				p.WantOffset(p.Name, 1)
				clear(k.Conns) // an inherited transaction cannot be ended on a connection from before the term
				want := []string{"0", "1", "next"}
				if code := p.Commit(3); name == "old decision" {
					k.Want("the open transaction", code, nil)
					want = []string{"0", "1", "2", "next"}
				} else {
					k.Want("the open transaction", code, kerr.ProducerFenced)
				}
				p = k.Producer(p.Name)
				k.Want("produce", p.Produce(12, 0, 0, "next"), nil)
				k.Want("commit", p.Commit(5), nil)
				time.Sleep(30 * time.Second) // the partition asks for the outcome
				k.WantCommitted("t", 0, want...)
			})
		})
	}
}

func TestCoordinatorWithoutFilesStaysOffline(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
		n, k := fleet.StartRawKafka(f)
		p := k.Producer("billing")
		id := uint32(metadata.CoordinatorOf(p.Name))
		f.AwaitReady()
		for i := range 3 {
			n.Halt(i)
			if err := f.Disks[i].RemoveAll(f.Only(i, fmt.Sprintf("coordinators/%d-*", id))); err != nil {
				t.Fatal(err)
			}
		}
		n.Restart(0)
		n.Restart(1)
		time.Sleep(10 * time.Second) // virtual: the replicas start
		if findings := coordinatorHealth(f); strings.Contains(findings, "partition recover") {
			t.Errorf("the third node may still have the log: %s", findings)
		}
		n.Restart(2)
		wantStoppedCoordinator(f, k, log, p.Name)
		if r := f.Running[1].Broker.ComputeReadiness(); !r.CaughtUp {
			t.Errorf("the node cannot serve its other clients: %v", r)
		}
		recoverCoordinator(f, p.Name, true)
		k.Producer(p.Name)
		f.AwaitReady()
	})
}
