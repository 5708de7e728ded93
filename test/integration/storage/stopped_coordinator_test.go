package server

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
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func coordinatorHealth(f *fleet) string {
	var info *wire.ClusterInfo
	f.with(1, func(ctx context.Context, c *client.Client) (err error) {
		info, err = c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		return err
	})
	return fmt.Sprint(info.Health.Findings)
}

// wantStoppedCoordinator checks that node 1 tells clients and operators how to recover the coordinator of a name, and serves the others.
func wantStoppedCoordinator(f *fleet, k *rawKafka, log *logText, name string) {
	f.t.Helper()
	clear(k.conns)
	remedy := fmt.Sprint("whippet partition recover kafka __consumer_offsets ", metadata.CoordinatorOf(name))
	time.Sleep(70 * time.Second) // virtual: it must stay stopped
	find := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: name}
	found := k.at(kafkaAddressOf(1)).call(find).(*kmsg.FindCoordinatorResponse)
	k.want("FindCoordinator", found.ErrorCode, kerr.CoordinatorNotAvailable)
	fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: name}
	k.want("OffsetFetch", k.at(kafkaAddressOf(1)).call(fetch).(*kmsg.OffsetFetchResponse).ErrorCode, kerr.NotCoordinator)
	advice := remedy
	if len(f.running) > 1 {
		advice = "whippet cluster health"
	}
	if !strings.Contains(*found.ErrorMessage, advice) {
		f.t.Errorf("the error lacks %q: %s", advice, *found.ErrorMessage)
	}
	for where, text := range map[string]string{"log": log.String(), "health": coordinatorHealth(f)} {
		if !strings.Contains(text, remedy) {
			f.t.Errorf("the %s lacks the remedy: %s", where, text)
		}
	}
	if offline := f.running[1].Admin.TransactionMetrics().OfflineCoordinators; offline != 1 {
		f.t.Errorf("%d coordinators count as offline", offline)
	}
	k.producer("other")
}

func recoverCoordinator(f *fleet, name string, force bool) {
	f.t.Helper()
	f.with(1, func(ctx context.Context, c *client.Client) error {
		id := uint32(metadata.CoordinatorOf(name))
		_, err := c.RecoverPartition(ctx, metadata.KafkaStream, wire.CoordinatorTopic, id, client.RecoverOptions{Force: force})
		return err
	})
}

func TestCoordinatorStopsAtCorruption(t *testing.T) {
	t.Parallel()
	for name, corrupt := range map[string]func(f *fleet, file string, data []byte){
		"old decision": func(f *fleet, file string, data []byte) {
			f.flipBits(1, file, int64(bytes.Index(data, []byte("\x08\x07\x00\x00\x00billing"))+6), 1)
		},
		"tail": func(f *fleet, file string, data []byte) {
			for at := len(data) - 160; at < len(data); at++ {
				f.flipBits(1, file, int64(at), 0x55)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				log := new(logText)
				f.log = slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
				start := func() { f.startStandalone(withKafka, func(c *Config) { c.Kafka.Address = kafkaAddressOf(1) }) }
				start()
				k := newRawKafka(f, 1)
				p := k.producer("billing")
				for i := range int32(3) {
					k.want("add", p.add(3, 0), nil)
					if k.want("produce", p.produce(9, 0, i, fmt.Sprint(i)), nil); i < 2 {
						k.want("add offsets", p.addOffsets(3, p.name), nil)
						k.want("offset", p.sendOffset(3, p.name, int64(i)), nil)
						k.want("commit", p.commit(3), nil)
					}
				}
				f.kill(1)
				file := f.only(1, fmt.Sprintf("coordinators/%d-*/*/*.log", metadata.CoordinatorOf(p.name)))
				corrupt(f, file, f.readFile(1, file))
				start()
				f.stop(1) // no checkpoint may hide the loss
				start()
				wantStoppedCoordinator(f, k, log, p.name)

				recoverCoordinator(f, p.name, name == "tail")
				p.wantOffset(p.name, 1)
				clear(k.conns) // an inherited transaction cannot be ended on a connection from before the term
				want := []string{"0", "1", "next"}
				if code := p.commit(3); name == "old decision" {
					k.want("the open transaction", code, nil)
					want = []string{"0", "1", "2", "next"}
				} else {
					k.want("the open transaction", code, kerr.ProducerFenced)
				}
				p = k.producer(p.name)
				k.want("produce", p.produce(12, 0, 0, "next"), nil)
				k.want("commit", p.commit(5), nil)
				time.Sleep(30 * time.Second) // the partition asks for the outcome
				k.wantCommitted("t", 0, want...)
			})
		})
	}
}

func TestCoordinatorWithoutFilesStaysOffline(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		log := new(logText)
		f.log = slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
		n, k := startRawKafka(f)
		p := k.producer("billing")
		id := uint32(metadata.CoordinatorOf(p.name))
		f.awaitReady()
		for i := range 3 {
			n.halt(i)
			if err := f.disks[i].RemoveAll(f.only(i, fmt.Sprintf("coordinators/%d-*", id))); err != nil {
				t.Fatal(err)
			}
		}
		n.restart(0)
		n.restart(1)
		time.Sleep(10 * time.Second) // virtual: the replicas start
		if findings := coordinatorHealth(f); strings.Contains(findings, "partition recover") {
			t.Errorf("the third node may still have the log: %s", findings)
		}
		n.restart(2)
		wantStoppedCoordinator(f, k, log, p.name)
		if r := f.running[1].Broker.ComputeReadiness(); !r.CaughtUp {
			t.Errorf("the node cannot serve its other clients: %v", r)
		}
		recoverCoordinator(f, p.name, true)
		k.producer(p.name)
		f.awaitReady()
	})
}
