package server

import (
	"context"
	"encoding/base64"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A read error can be transient, so it must not cost the only copy its messages: also not once a move has a destination, which is empty.
func TestUnreadableOnlyCopyKeepsItsMessages(t *testing.T) {
	t.Parallel()
	for name, moving := range map[string]bool{"alone": false, "moving": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(_ *testing.T, f *fleet) {
				const segmentHeader = 128
				var unreadable atomic.Bool
				f.fault = func(op vfs.Op) error {
					segment := strings.Contains(op.Name, "partitions") && strings.HasSuffix(op.Name, ".log")
					if unreadable.Load() && segment && op.Kind == vfs.OpRead && op.Off+int64(op.Len) > segmentHeader {
						return syscall.EIO
					}
					return nil
				}
				f.start(1, first)
				f.createTopic(1)
				f.send(1, "acknowledged")
				killed := f.disks[1].KillClone()
				f.stop(1)
				f.disks[1] = killed

				unreadable.Store(true)
				f.start(1, first)
				if moving {
					f.start(2, joining(1)) // the default replication factor becomes 2
				}
				time.Sleep(15 * time.Second)
				unreadable.Store(false)
				f.stop(1)
				f.start(1, first)
				time.Sleep(15 * time.Second)
				f.expect(1, "acknowledged")
			})
		})
	}
}

// shortenLogs cuts the second half off each segment of a stopped node, and returns the function that undoes it.
func shortenLogs(f *fleet, i int) (restore func()) {
	intact := map[string][]byte{}
	write := func(name string, data []byte, err error) {
		if err = errors.Join(err, vfs.ReplaceFile(f.disks[i], name, data)); err != nil {
			f.t.Fatal(err)
		}
	}
	for _, name := range f.partitionFiles(i, ".log") {
		data, err := vfs.ReadFile(f.disks[i], name, 1<<20)
		intact[name] = data
		write(name, data[:len(data)/2], err)
	}
	return func() {
		for name, data := range intact {
			write(name, data, nil)
		}
	}
}

// pollWithoutRouting reads the first message of a partition as a client does that stays on node i.
func pollWithoutRouting(f *fleet, i int, partition uint32) (*wire.PolledMessages, error) {
	return f.running[i].UnroutedPoll(context.Background(), &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.ID(0), Topic: wire.ID(0), Partition: wire.SomePartition(partition),
		Strategy: wire.FromFirst(), Count: 1,
	})
}

func TestCorruptOnlyCopyStaysInPlace(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(1)
		f.stop(1)
		restore := shortenLogs(f, 1)
		f.start(1, first)
		f.start(2, joining(1))
		time.Sleep(15 * time.Second) // the moves begin, and the starts are retried
		if moved := f.partitionFiles(1, "damaged"); len(moved) > 0 {
			t.Fatalf("set aside: %v", moved)
		}
		for i := range f.running {
			if _, err := pollWithoutRouting(f, i, 0); !errors.Is(err, wire.ErrCannotReadMessage) {
				t.Errorf("poll through n%d: %v", i, err)
			}
		}
		restore()
		f.settle()
		f.expect(2, "a")
	})
}

func TestCorruptReplicaWaitsForACopy(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		f.send(1, "b")
		for i := 1; i <= 3; i++ {
			f.stop(i)
		}
		shortenLogs(f, 1)
		shortenLogs(f, 2)
		f.start(1, first)
		f.start(2, joining(1))
		f.await("the failure", func() bool { return f.running[1].Condition() == "4 fenced" })
		if moved := f.partitionFiles(1, "damaged"); len(moved) > 0 {
			t.Fatalf("set aside: %v", moved)
		}
		f.start(3, joining(1))
		f.settle()
		f.expect(1, "a", "b")
	})
}

func TestMissingDirectoryIsALostPartition(t *testing.T) {
	t.Parallel()
	for name, mode := range map[string]func(*Config){"standalone": standalone, "cluster": first} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				f.start(1, mode)
				f.createTopic(1)
				f.send(1, "a")
				f.stop(1)
				streams, away := filepath.Join(dataDir, store.StreamsDir), filepath.Join(dataDir, "away")
				if err := f.disks[1].Rename(streams, away); err != nil {
					t.Fatal(err)
				}
				f.start(1, mode)
				if _, err := pollWithoutRouting(f, 1, 0); !errors.Is(err, wire.ErrCannotReadMessage) {
					t.Fatalf("poll: %v", err)
				}
				if name == "cluster" {
					f.with(1, func(ctx context.Context, c *client.Client) error { return c.DiscardPartition(ctx, "s", "t", 0) })
				}
				f.stop(1)
				if err := errors.Join(f.disks[1].RemoveAll(streams), f.disks[1].Rename(away, streams)); err != nil {
					t.Fatal(err)
				}
				f.start(1, mode)
				if polled, err := pollWithoutRouting(f, 1, 1); err != nil || polled.Count != 1 {
					t.Errorf("after the directory has returned: %d messages, %v", polled.Count, err)
				}
			})
		})
	}
}

func TestCutOffReplicaServesNoCompactedMessages(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		f.with(1, func(ctx context.Context, c *client.Client) error {
			return c.UpdateTopic(ctx, "s", "t", "t", wire.Options{{Key: "cleanup.policy", Value: wire.StringValue("compact")}})
		})
		for p := range uint32(joinPartitions) {
			if polled, err := pollWithoutRouting(f, 3, p); err != nil || polled.Count != 1 {
				t.Fatalf("%d messages, %v", polled.Count, err)
			}
		}
		for i := 1; i <= 2; i++ {
			f.net.Cut(hostOf(i), hostOf(3), true)
			f.net.Cut(hostOf(3), hostOf(i), true)
		}
		time.Sleep(store.MaxStaleness)
		for p := range uint32(joinPartitions) {
			if polled, err := pollWithoutRouting(f, 3, p); !errors.Is(err, wire.ErrTransientNotAccepted) {
				t.Errorf("partition %d: %d messages, %v", p, polled.Count, err)
			}
		}
		time.Sleep(5 * time.Second) // no node leads for n3 any more
		for range 2 {
			_, _ = pollWithoutRouting(f, 3, 0)
		}
		began := time.Now()
		if _, err := pollWithoutRouting(f, 3, 0); err == nil || time.Since(began) > 0 {
			t.Errorf("a repeated poll took %v: %v", time.Since(began), err)
		}
		if err := f.running[3].UnroutedExport(t.Context(), 0); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("export: %v", err)
		}
		for i := 1; i <= 2; i++ {
			f.net.Cut(hostOf(i), hostOf(3), false)
			f.net.Cut(hostOf(3), hostOf(i), false)
		}
		f.await("a poll", func() bool { return errorOf(pollWithoutRouting(f, 3, 0)) == nil })
	})
}

// After a kill, a replica has applied only its checkpoint until it hears from a primary.
func TestRestartedReplicaWithoutAPrimaryIsNotEmpty(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first, defaultFactor("2"))
		f.start(2, joining(1), defaultFactor("2"))
		f.start(3, joining(1), defaultFactor("2"))
		f.awaitReady()
		f.createTopic(1)
		f.send(1, "a")
		holders := slices.Collect(f.running[1].Catalog().Replicated())[0].Members
		a, b := int(holders[0])+1, int(holders[1])+1
		f.stop(b)
		killed := f.disks[a].KillClone()
		f.stop(a)
		f.disks[a] = killed
		f.start(a, first)
		time.Sleep(10 * time.Second)
		if polled, err := pollWithoutRouting(f, a, 0); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("%d messages, %v", polled.Count, err)
		}
		if err := f.running[a].UnroutedExport(t.Context(), 0); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("export: %v", err)
		}
	})
}

func TestCatalogIsNotExportedWithoutQuorum(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(2)
		f.with(2, func(ctx context.Context, c *client.Client) error {
			f.stop(1)
			time.Sleep(3 * time.Second) // any lease ends
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			if _, err := c.ExportCatalog(ctx); err == nil {
				t.Error("a node that cannot confirm its catalog has exported it")
			}
			return nil
		})
	})
}

func TestMoveNeedsTheEncryptionKey(t *testing.T) {
	t.Parallel()
	withKeys := func(letters ...string) func(*Config) {
		var keys []string
		for _, l := range letters {
			keys = append(keys, base64.StdEncoding.EncodeToString([]byte(strings.Repeat(l, 32))))
		}
		return func(c *Config) {
			c.Crypt.Enabled, c.Crypt.Key, c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = true, strings.Join(keys, ","), "1", false
		}
	}
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first, withKeys("o", "n"))
		f.createTopic(1)
		f.send(1, "a")
		f.start(2, joining(1), withKeys("n", "o"))
		f.awaitReady()
		f.stop(2)
		f.start(2, joining(1), withKeys("n"))
		f.awaitReady()
		f.with(1, func(ctx context.Context, c *client.Client) error { return c.MoveReplica(ctx, "s", "t", 0, "n1", "n2") })
		time.Sleep(15 * time.Second)
		if !slices.ContainsFunc(slices.Collect(f.running[1].Catalog().Replicated()), metadata.Partition.Moving) {
			t.Fatal("the partition has moved to a node without its key")
		}
		f.expect(2, "a")
		f.stop(2)
		f.start(2, joining(1), withKeys("n", "o"))
		f.awaitReady()
		f.expect(2, "a")
	})
}

func TestVoterRemembersAMissingEncryptionKey(t *testing.T) {
	t.Parallel()
	key := func(letter string) string {
		return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
	}
	withKeys := func(keys string) func(*Config) {
		return func(c *Config) { c.Crypt.Enabled, c.Crypt.Key = true, keys }
	}
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		both := withKeys(key("o") + "," + key("n"))
		f.start(1, first, both)
		f.start(2, joining(1), both)
		f.settle()
		f.stop(2)
		f.start(2, joining(1), withKeys(key("n")))
		f.settle()
		f.createTopic(1)
		f.send(1, "a")
		f.stop(2)
		f.refused(2, "is missing", joining(1), withKeys(key("n")))
	})
}
