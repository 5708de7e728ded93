package storage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// resumeLimit is how long after the end of a storage error all writes must succeed again.
const resumeLimit = 10 * time.Second

// storageFault fails some kinds of operations on the files whose paths contain a text.
type storageFault struct {
	files string
	err   syscall.Errno
	kinds []vfs.OpKind
}

var (
	failedWrites  = []vfs.OpKind{vfs.OpWrite, vfs.OpTruncate}
	failedFlushes = []vfs.OpKind{vfs.OpSync, vfs.OpSyncDir, vfs.OpSyncVolume}
	failedOpens   = []vfs.OpKind{vfs.OpOpen, vfs.OpCreate, vfs.OpList, vfs.OpSyncDir}
)

// faultyCluster has the topic "t", which caches writes, and the persisted topic "p". All its disks fail together.
type faultyCluster struct {
	*fleet.Fleet
	nodes int
	fault atomic.Pointer[storageFault]
	hits  atomic.Int64
}

func startFaultyCluster(f *fleet.Fleet, nodes int) *faultyCluster {
	c := &faultyCluster{Fleet: f, nodes: nodes}
	f.Fault = func(op vfs.Op) error {
		fault := c.fault.Load()
		if fault == nil || !slices.Contains(fault.kinds, op.Kind) || !strings.Contains(op.Name, fault.files) {
			return nil
		}
		c.hits.Add(1)
		return fault.err
	}
	c.startNodes()
	f.With(1, func(ctx context.Context, admin *client.Client) error {
		_, plain := admin.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1, WriteCaching: true})
		_, persisted := admin.EnsureTopic(ctx, "s", "p", client.TopicConfig{Partitions: 1, Persisted: true})
		return errors.Join(plain, persisted)
	})
	return c
}

func (c *faultyCluster) startNodes() {
	for i := 1; i <= c.nodes; i++ {
		role := fleet.Standalone
		if c.nodes > 1 {
			role = fleet.Founder(i, c.nodes)
		}
		c.Start(i, role, fleet.WithKafka, func(cfg *server.Config) { cfg.HTTP.Enabled = true })
	}
	c.Await("the nodes", c.ready)
}

func (c *faultyCluster) ready() bool {
	for _, n := range c.Running {
		if n.Condition() != wire.NodeReady {
			return false
		}
	}
	return true
}

func (c *faultyCluster) wantLiveness(status int) {
	c.T.Helper()
	for i := range c.Running {
		got, _ := c.CallHTTP(i, http.MethodGet, "/healthz", "", "")
		if got != status {
			c.T.Errorf("/healthz of n%d answers %d, want %d", i, got, status)
		}
	}
}

// writer repeats one kind of write, and remembers which were acknowledged.
type writer struct {
	mu    sync.Mutex
	acked []int
	began time.Time // of the last one
}

func (w *writer) run(ctx context.Context, write func(context.Context, int) error) {
	for n := 0; ctx.Err() == nil; n++ {
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		err := write(attempt, n)
		cancel()
		if err == nil {
			w.mu.Lock()
			w.acked = append(w.acked, n)
			w.began = began
			w.mu.Unlock()
		}
		time.Sleep(250 * time.Millisecond) // virtual
	}
}

func (w *writer) succeededSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.began.Before(t)
}

// startWriters writes to both topics, a coordinator and the metadata, until stop is called.
func (c *faultyCluster) startWriters() (writers map[string]*writer, stop func()) {
	iggy := c.Connect(1)
	kafka := c.KafkaClient(1, kgo.MetadataMinAge(100*time.Millisecond))
	send := func(topic string) func(context.Context, int) error {
		return func(ctx context.Context, n int) error {
			_, err := iggy.Send(ctx, "s", topic, wire.PartitionID(0), client.Message{Payload: fmt.Append(nil, n)})
			return err
		}
	}
	writes := map[string]func(context.Context, int) error{
		"t": send("t"),
		"p": send("p"),
		"coordinator": func(ctx context.Context, n int) error {
			var offsets kadm.Offsets
			offsets.AddOffset("s.p", 0, int64(n), -1)
			return kadm.NewClient(kafka).CommitAllOffsets(ctx, "g", offsets)
		},
		"metadata": func(ctx context.Context, n int) error {
			_, err := iggy.CreateStream(ctx, fmt.Sprint("s", n))
			return err
		},
	}
	ctx, cancel := context.WithCancel(c.T.Context())
	var running sync.WaitGroup
	writers = map[string]*writer{}
	for name, write := range writes {
		w := new(writer)
		writers[name] = w
		running.Go(func() { w.run(ctx, write) })
	}
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		kafka.Close()
		_ = iggy.Close()
	})
	c.T.Cleanup(stop)
	return writers, stop
}

// awaitWrites waits until each writer has begun and completed a write.
func (c *faultyCluster) awaitWrites(writers map[string]*writer) {
	c.T.Helper()
	since := time.Now()
	for name, w := range writers {
		c.Await("a write to "+name, func() bool { return w.succeededSince(since) })
	}
}

// wantRecords reports whether the topic has a gap in its offsets.
func (c *faultyCluster) wantRecords(topic string, acked []int) (skipped bool) {
	c.T.Helper()
	c.With(1, func(ctx context.Context, reader *client.Client) error {
		var got []string
		for next, more := uint64(0), true; more; {
			polled, err := reader.Poll(ctx, client.PollRequest{Stream: "s", Topic: topic, Strategy: wire.FromOffset(next), Count: 1000})
			if err != nil {
				return err
			}
			more = false
			for m := range polled.Messages() {
				got = append(got, string(m.Payload))
				skipped = skipped || m.Offset != next
				next = m.Offset + 1
				more = true
			}
		}
		for _, n := range acked {
			if !slices.Contains(got, fmt.Sprint(n)) {
				return fmt.Errorf("%s lacks the acknowledged record %d: %v", topic, n, got)
			}
		}
		return nil
	})
	return skipped
}

func TestReplicasResumeAfterAStorageError(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]storageFault{
		"writes":                    {"", syscall.EIO, failedWrites},
		"flushes":                   {"", syscall.EIO, failedFlushes},
		"flushes without space":     {"", syscall.ENOSPC, failedFlushes},
		"writes of logs and votes":  {".log", syscall.EIO, failedWrites},
		"flushes of logs and votes": {".log", syscall.EIO, failedFlushes},
		"descriptors":               {"", syscall.EMFILE, failedOpens},
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint(name, " on ", nodes), func(t *testing.T) {
				t.Parallel()
				fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
					c := startFaultyCluster(f, nodes)
					writers, stop := c.startWriters()
					c.awaitWrites(writers)
					admin := f.Connect(1)
					c.fault.Store(&fault)
					if fault.err == syscall.EMFILE { // running logs open nothing
						err := admin.CreatePartitions(t.Context(), "s", "t", 1)
						if err != nil {
							t.Fatal(err)
						}
					}
					for _, n := range c.Running {
						for _, part := range n.Store.Running() {
							part.Flush(t.Context(), 0)
						}
					}
					time.Sleep(8 * time.Second) // virtual
					if c.ready() {
						t.Fatalf("%d failed operations have stopped no replica", c.hits.Load())
					}
					c.fault.Store(nil)
					ended := time.Now()
					c.awaitWrites(writers)
					c.Await("all replicas", c.ready)
					took := time.Since(ended)
					t.Logf("resumed after %v", took)
					if took > resumeLimit {
						t.Errorf("that is more than %v", resumeLimit)
					}
					stop()
					c.wantLiveness(http.StatusOK)
					skipped := c.wantRecords("t", writers["t"].acked)
					mayHaveLost := slices.Equal(fault.kinds, failedFlushes)
					if skipped != mayHaveLost {
						t.Errorf("offsets were skipped: %v", skipped)
					}

					for i := 1; i <= nodes; i++ {
						f.Kill(i)
						f.Disks[i] = f.Disks[i].RemountClone(uint64(i))
					}
					c.startNodes()
					c.wantRecords("p", writers["p"].acked)
				})
			})
		}
	}
}

// A full thin pool fails flushes, which fences the metadata. The probe passes if its block was written before.
func TestNodeOutlastsFailedFlushesOnAFullDisk(t *testing.T) {
	t.Parallel()
	for name, files := range map[string]string{"all files": "", "not the probe": "/metadata/"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				c := startFaultyCluster(f, 1)
				user := c.Connect(1)
				c.fault.Store(&storageFault{files, syscall.ENOSPC, failedFlushes})
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if fleet.ErrorOf(user.CreateStream(ctx, "more")) == nil {
					t.Fatal("the write has succeeded")
				}
				time.Sleep(time.Minute) // virtual
				c.wantLiveness(http.StatusOK)
				c.fault.Store(nil)
				c.Await("the node", c.ready)
				sendToFirstPartition(f, 1, "s", "resumed")
			})
		})
	}
}

func TestLastingStorageErrorFailsTheNode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		fault storageFault
		write func(context.Context, *client.Client) error
	}{
		{"read-only file system", storageFault{"", syscall.EROFS, failedWrites}, func(ctx context.Context, c *client.Client) error {
			return fleet.ErrorOf(c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("m")}))
		}},
		{"log of the metadata", storageFault{"/metadata/", syscall.EIO, failedWrites}, func(ctx context.Context, c *client.Client) error {
			return fleet.ErrorOf(c.CreateStream(ctx, "more"))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				c := startFaultyCluster(f, 1)
				user := c.Connect(1)
				c.fault.Store(&tt.fault)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if tt.write(ctx, user) == nil {
					t.Fatal("the write has succeeded")
				}
				time.Sleep(25 * time.Second) // virtual
				c.wantLiveness(http.StatusOK)
				time.Sleep(10 * time.Second)
				c.wantLiveness(http.StatusServiceUnavailable)
				if tt.fault.files == "" && f.Running[1].Store.Metadata().Fenced() {
					t.Error("the metadata was written too")
				}
				c.fault.Store(nil)
				err := f.AwaitFailure(1)
				if !errors.Is(err, tt.fault.err) {
					t.Errorf("the node has failed with %v", err)
				}
			})
		})
	}
}

func TestReplicasDoNotResumeOnAnEmptyMountPoint(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		c := startFaultyCluster(f, 1)
		writers, stop := c.startWriters()
		c.awaitWrites(writers)
		c.fault.Store(&storageFault{"", syscall.EIO, failedWrites})
		c.Await("the fence", f.Running[1].Store.Metadata().Fenced)
		stop()
		err := errors.Join(f.Disks[1].RemoveAll(fleet.DataDir), f.Disks[1].MkdirAll(fleet.DataDir))
		if err != nil {
			t.Fatal(err)
		}
		c.fault.Store(nil)
		c.Await("the failure of the node", func() bool { return f.Running[1].Store.Failure() != nil })
		files, err := f.Disks[1].List(fleet.DataDir)
		if err != nil || slices.ContainsFunc(files, func(e vfs.DirEntry) bool { return e.Name == fleet.MetadataDir }) {
			t.Errorf("the mount point has %v; %v", files, err)
		}
		f.Kill(1)
	})
}

// A restart would find the same files. The test follows the advice of the health check.
func TestLastingErrorOfOnePartitionNeedsNoRestart(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				c := startFaultyCluster(f, nodes)
				writers, _ := c.startWriters()
				c.awaitWrites(writers)
				dir := path.Dir(f.Only(1, "streams/0/topics/1/partitions/*/*/*.log"))
				c.fault.Store(&storageFault{dir, syscall.EIO, failedFlushes})
				time.Sleep(40 * time.Second) // virtual
				c.wantLiveness(http.StatusOK)
				advice := fmt.Sprint(f.VerdictOn(1).Diagnosis)
				if !strings.Contains(advice, "resume by themselves") || !strings.Contains(advice, "input/output error") ||
					!strings.Contains(advice, "Solve the problems on the nodes first") {
					t.Errorf("the health check says: %s", advice)
				}
				c.fault.Store(nil)
				ended := time.Now()
				c.awaitWrites(writers)
				took := time.Since(ended)
				if took > resumeLimit {
					t.Errorf("resumed after %v", took)
				}
			})
		})
	}
}

// Its catalog may lack a revocation.
func TestNodeWithFencedMetadataIsCutOff(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		var broken atomic.Bool
		for i := 1; i <= 3; i++ {
			f.Fault = func(op vfs.Op) error {
				if i == 3 && broken.Load() && op.Kind == vfs.OpWrite {
					return syscall.EIO
				}
				return nil
			}
			f.Start(i, fleet.Founder(i, 3))
		}
		f.Settle()
		broken.Store(true)
		f.CreateTopic(1)
		n := f.Running[3]
		f.Await("the fence", n.Store.Metadata().Fenced)
		if n.Router.Standing().Current() {
			t.Error("the node trusts its catalog")
		}
		broken.Store(false)
		f.Settle()
		f.Send(3, "a")
		f.Expect(3, "a")
	})
}

func TestFilesOfADeletedTopicAreRemovedAfterAStorageError(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failing vfs.OpKind
		restart bool
	}{"removal": {vfs.OpRemove, false}, "removal at a start": {vfs.OpRemove, true}, "listing at a start": {vfs.OpList, true}} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				var failing atomic.Value
				var failed atomic.Bool
				f.Fault = func(op vfs.Op) error {
					if failing.Load() != op.Kind || !strings.Contains(op.Name, "/partitions") {
						return nil
					}
					failed.Store(true)
					return syscall.EIO
				}
				f.Start(1)
				f.CreateTopic(1)
				f.Send(1, "a")
				failing.Store(vfs.OpRemove)
				f.With(1, func(ctx context.Context, c *client.Client) error { return c.DeleteTopic(ctx, "s", "t") })
				f.Await("the error", failed.Load)
				if c.restart {
					f.Stop(1)
					failed.Store(false)
					failing.Store(c.failing)
					f.Start(1)
					f.Await("the error of the start", failed.Load)
				}
				time.Sleep(time.Minute) // the fault lasts, in virtual time
				if len(f.Glob(1, fleet.SegmentPattern)) == 0 {
					t.Fatal("the fault had no effect")
				}
				failing.Store(vfs.OpKind(255))
				f.Await("the removal", func() bool { return len(f.Glob(1, fleet.SegmentPattern)) == 0 })
			})
		})
	}
}
