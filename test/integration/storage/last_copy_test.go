package storage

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
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A read error can be transient, so it must not cost the only copy its messages: also not once a move has a destination, which is empty.
func TestUnreadableOnlyCopyKeepsItsMessages(t *testing.T) {
	t.Parallel()
	for name, moving := range map[string]bool{"alone": false, "moving": true} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
				const segmentHeader = 128
				var unreadable atomic.Bool
				f.Fault = func(op vfs.Op) error {
					segment := strings.Contains(op.Name, "partitions") && strings.HasSuffix(op.Name, ".log")
					if unreadable.Load() && segment && op.Kind == vfs.OpRead && op.Off+int64(op.Len) > segmentHeader {
						return syscall.EIO
					}
					return nil
				}
				f.Start(1, fleet.First)
				f.CreateTopic(1)
				f.Send(1, "acknowledged")
				killed := f.Disks[1].KillClone()
				f.Stop(1)
				f.Disks[1] = killed

				unreadable.Store(true)
				f.Start(1, fleet.First)
				if moving {
					f.Start(2, fleet.Joining(1)) // the default replication factor becomes 2
				}
				time.Sleep(15 * time.Second)
				unreadable.Store(false)
				f.Stop(1)
				f.Start(1, fleet.First)
				time.Sleep(15 * time.Second)
				f.Expect(1, "acknowledged")
			})
		})
	}
}

// shortenLogs cuts the second half off each segment of a stopped node, and returns the function that undoes it.
func shortenLogs(f *fleet.Fleet, i int) (restore func()) {
	intact := map[string][]byte{}
	write := func(name string, data []byte, err error) {
		if err = errors.Join(err, vfs.ReplaceFile(f.Disks[i], name, data)); err != nil {
			f.T.Fatal(err)
		}
	}
	for _, name := range f.PartitionFiles(i, ".log") {
		data, err := vfs.ReadFile(f.Disks[i], name, 1<<20)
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
func pollWithoutRouting(f *fleet.Fleet, i int, partition uint32) (*wire.PolledMessages, error) {
	return f.Running[i].UnroutedPoll(context.Background(), &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.ID(0), Topic: wire.ID(0), Partition: wire.SomePartition(partition),
		Strategy: wire.FromFirst(), Count: 1,
	})
}

func TestCorruptOnlyCopyStaysInPlace(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(1)
		f.Stop(1)
		restore := shortenLogs(f, 1)
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		time.Sleep(15 * time.Second) // the moves begin, and the starts are retried
		if moved := f.PartitionFiles(1, "damaged"); len(moved) > 0 {
			t.Fatalf("set aside: %v", moved)
		}
		for i := range f.Running {
			if _, err := pollWithoutRouting(f, i, 0); !errors.Is(err, wire.ErrCannotReadMessage) {
				t.Errorf("poll through n%d: %v", i, err)
			}
		}
		restore()
		f.Settle()
		f.Expect(2, "a")
	})
}

func TestCorruptReplicaWaitsForACopy(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.Send(1, "b")
		for i := 1; i <= 3; i++ {
			f.Stop(i)
		}
		shortenLogs(f, 1)
		shortenLogs(f, 2)
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Await("the failure", func() bool { return f.Running[1].Condition() == "4 fenced" })
		if moved := f.PartitionFiles(1, "damaged"); len(moved) > 0 {
			t.Fatalf("set aside: %v", moved)
		}
		f.Start(3, fleet.Joining(1))
		f.Settle()
		f.Expect(1, "a", "b")
	})
}

func TestMissingDirectoryIsALostPartition(t *testing.T) {
	t.Parallel()
	for name, mode := range map[string]func(*server.Config){"standalone": fleet.Standalone, "cluster": fleet.First} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				f.Start(1, mode)
				f.CreateTopic(1)
				f.Send(1, "a")
				f.Stop(1)
				streams, away := filepath.Join(fleet.DataDir, store.StreamsDir), filepath.Join(fleet.DataDir, "away")
				if err := f.Disks[1].Rename(streams, away); err != nil {
					t.Fatal(err)
				}
				f.Start(1, mode)
				if _, err := pollWithoutRouting(f, 1, 0); !errors.Is(err, wire.ErrCannotReadMessage) {
					t.Fatalf("poll: %v", err)
				}
				if name == "cluster" {
					f.With(1, func(ctx context.Context, c *client.Client) error { return c.DiscardPartition(ctx, "s", "t", 0) })
				}
				f.Stop(1)
				if err := errors.Join(f.Disks[1].RemoveAll(streams), f.Disks[1].Rename(away, streams)); err != nil {
					t.Fatal(err)
				}
				f.Start(1, mode)
				if polled, err := pollWithoutRouting(f, 1, 1); err != nil || polled.Count != 1 {
					t.Errorf("after the directory has returned: %d messages, %v", polled.Count, err)
				}
			})
		})
	}
}

func TestCutOffReplicaServesNoCompactedMessages(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.With(1, func(ctx context.Context, c *client.Client) error {
			return c.UpdateTopic(ctx, "s", "t", "t", wire.Options{{Key: "cleanup.policy", Value: wire.StringValue("compact")}})
		})
		for p := range uint32(fleet.JoinPartitions) {
			if polled, err := pollWithoutRouting(f, 3, p); err != nil || polled.Count != 1 {
				t.Fatalf("%d messages, %v", polled.Count, err)
			}
		}
		for i := 1; i <= 2; i++ {
			f.Net.Cut(fleet.HostOf(i), fleet.HostOf(3), true)
			f.Net.Cut(fleet.HostOf(3), fleet.HostOf(i), true)
		}
		time.Sleep(store.MaxStaleness)
		for p := range uint32(fleet.JoinPartitions) {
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
		if err := f.Running[3].UnroutedExport(t.Context(), 0); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("export: %v", err)
		}
		for i := 1; i <= 2; i++ {
			f.Net.Cut(fleet.HostOf(i), fleet.HostOf(3), false)
			f.Net.Cut(fleet.HostOf(3), fleet.HostOf(i), false)
		}
		f.Await("a poll", func() bool { return fleet.ErrorOf(pollWithoutRouting(f, 3, 0)) == nil })
	})
}

// After a kill, a replica has applied only its checkpoint until it hears from a primary.
func TestRestartedReplicaWithoutAPrimaryIsNotEmpty(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First, fleet.DefaultFactor("2"))
		f.Start(2, fleet.Joining(1), fleet.DefaultFactor("2"))
		f.Start(3, fleet.Joining(1), fleet.DefaultFactor("2"))
		f.AwaitReady()
		f.CreateTopic(1)
		f.Send(1, "a")
		holders := slices.Collect(f.Running[1].Catalog().Replicated())[0].Members
		a, b := int(holders[0])+1, int(holders[1])+1
		f.Stop(b)
		killed := f.Disks[a].KillClone()
		f.Stop(a)
		f.Disks[a] = killed
		f.Start(a, fleet.First)
		time.Sleep(10 * time.Second)
		if polled, err := pollWithoutRouting(f, a, 0); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("%d messages, %v", polled.Count, err)
		}
		if err := f.Running[a].UnroutedExport(t.Context(), 0); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("export: %v", err)
		}
	})
}

func TestCatalogIsNotExportedWithoutQuorum(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(2)
		f.With(2, func(ctx context.Context, c *client.Client) error {
			f.Stop(1)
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
	withKeys := func(letters ...string) func(*server.Config) {
		var keys []string
		for _, l := range letters {
			keys = append(keys, base64.StdEncoding.EncodeToString([]byte(strings.Repeat(l, 32))))
		}
		return func(c *server.Config) {
			c.Crypt.Enabled, c.Crypt.Key, c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = true, strings.Join(keys, ","), "1", false
		}
	}
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First, withKeys("o", "n"))
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Start(2, fleet.Joining(1), withKeys("n", "o"))
		f.AwaitReady()
		f.Stop(2)
		f.Start(2, fleet.Joining(1), withKeys("n"))
		f.AwaitReady()
		f.With(1, func(ctx context.Context, c *client.Client) error { return c.MoveReplica(ctx, "s", "t", 0, "n1", "n2") })
		time.Sleep(15 * time.Second)
		if !slices.ContainsFunc(slices.Collect(f.Running[1].Catalog().Replicated()), metadata.Partition.Moving) {
			t.Fatal("the partition has moved to a node without its key")
		}
		f.Expect(2, "a")
		f.Stop(2)
		f.Start(2, fleet.Joining(1), withKeys("n", "o"))
		f.AwaitReady()
		f.Expect(2, "a")
	})
}

func TestVoterRemembersAMissingEncryptionKey(t *testing.T) {
	t.Parallel()
	key := func(letter string) string {
		return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
	}
	withKeys := func(keys string) func(*server.Config) {
		return func(c *server.Config) { c.Crypt.Enabled, c.Crypt.Key = true, keys }
	}
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		both := withKeys(key("o") + "," + key("n"))
		f.Start(1, fleet.First, both)
		f.Start(2, fleet.Joining(1), both)
		f.Settle()
		f.Stop(2)
		f.Start(2, fleet.Joining(1), withKeys(key("n")))
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Stop(2)
		f.Refused(2, "is missing", fleet.Joining(1), withKeys(key("n")))
	})
}
