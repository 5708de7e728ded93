package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
)

// killBackup leaves what a backup has written before its pending manifest.
func killBackup(t *testing.T, c *client.Client, v *Vault) {
	t.Helper()
	awaitNextID()
	_, err := Create(t.Context(), c, &Vault{Store: killedAtCommit{v.Store}}, small)
	if !errors.Is(err, errKilled) {
		t.Fatal(err)
	}
}

type killedAtCommit struct{ Store }

func (s killedAtCommit) Put(ctx context.Context, name string, content []byte) error {
	if strings.HasSuffix(name, pendingExtension) {
		return errKilled
	}
	return s.Store.Put(ctx, name, content)
}

func wantOrphansDeleted(t *testing.T, v *Vault, want int) {
	t.Helper()
	plan, err := PlanPrune(t.Context(), v, keeping(9))
	must(t, err)
	result, err := plan.Run(t.Context())
	must(t, err)
	if plan.Orphans != want || result.Orphans != want || plan.Bytes != result.Bytes {
		t.Errorf("planned %d orphans of %d bytes, want %d; result %+v", plan.Orphans, plan.Bytes, want, result)
	}
}

func TestOrphansInADirectory(t *testing.T) {
	t.Parallel()
	c, ctx := connect(t, whippettest.Start(t)), t.Context()
	shop(t, c)
	v := inDirectory(t)
	first := create(t, c, v)
	send(t, c, "orders", 0, 1)
	killBackup(t, c, v)
	wantOrphansDeleted(t, v, 0) // the next backup may resume

	must(t, c.PurgeTopic(ctx, "shop", "orders"))
	second := create(t, c, v)
	foreign := []string{path.Join(objects, first.Cluster, "notes.txt"), "data/photos/1/00000000000000000000-0123456789abcdef"}
	for _, name := range append(foreign, first.Catalog.Name+".tmp") {
		must(t, v.Store.Put(ctx, name, []byte("x")))
	}

	wantOrphansDeleted(t, v, 0) // a backup on another host may have written them
	old := time.Now().Add(-3 * day)
	must(t, filepath.WalkDir(v.Store.String(), func(name string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chtimes(name, old, old))
	}))

	// The plan is made while no backup runs, and the next one writes an orphan again.
	plan, err := PlanPrune(ctx, v, keeping(9))
	must(t, err)
	adopted := *second
	adopted.ID += "0"
	adopted.Partitions = []Partition{{Segments: []Segment{{Object: Object{Name: first.Catalog.Name + ".tmp"}}}}}
	must(t, v.putManifest(ctx, manifestName(adopted.ID, extension), &adopted))
	result, err := plan.Run(ctx)
	if err != nil || plan.Orphans != 3 || result.Orphans != 2 {
		t.Errorf("planned %d orphans: %+v, %v", plan.Orphans, result, err)
	}
	must(t, v.Store.Delete(ctx, []string{manifestName(adopted.ID, extension)}))

	plan, err = PlanPrune(ctx, v, keeping(9))
	must(t, err)
	lock, err := v.Store.Lock()
	must(t, err)
	_, err = plan.Run(ctx)
	if err == nil {
		t.Error("a prune runs while the directory is locked")
	}
	must(t, lock.Close())
	wantOrphansDeleted(t, v, 1)
	wantListed(t, v, first, second)
	if left := otherFiles(t, v, first, second); !slices.Equal(left, foreign) {
		t.Errorf("left: %v", left)
	}

	must(t, v.Store.Delete(ctx, []string{manifestName(first.ID, extension), manifestName(second.ID, extension)}))
	wantOrphansDeleted(t, v, 0) // without any manifest, the location is probably incomplete
}

// localLock is a directory whose lock excludes no other host, as on NFS with nolock. Put first calls a function, which may fail it.
type localLock struct {
	Store

	beforePut func(name string) error
}

func (localLock) Lock() (io.Closer, error) { return io.NopCloser(strings.NewReader("")), nil }

func (s localLock) Put(ctx context.Context, name string, content []byte) error {
	err := s.beforePut(name)
	if err != nil {
		return err
	}
	return s.Store.Put(ctx, name, content)
}

func TestPruneSparesABackupThatTheLockDoesNotExclude(t *testing.T) {
	t.Parallel()
	c, ctx := connect(t, whippettest.Start(t)), t.Context()
	shop(t, c)
	v := inDirectory(t)
	create(t, c, v)
	send(t, c, "orders", 0, 1)
	send(t, c, "orders", 1, 1) // the draft names only the first new segment
	awaitNextID()
	pruneBeforeListing := func(name string) error {
		if strings.HasSuffix(name, extension) {
			wantOrphansDeleted(t, v, 0)
		}
		return nil
	}
	m, err := Create(ctx, c, &Vault{Store: localLock{v.Store, pruneBeforeListing}}, Options{heartbeatEvery: time.Nanosecond})
	must(t, err)
	for o := range m.objects() {
		_, err := v.Store.Stat(ctx, o.Name)
		must(t, err)
	}
	index, err := v.index(ctx)
	if err != nil || len(index.heartbeats) == 0 {
		t.Errorf("a long backup writes no heartbeat: %v", err)
	}
}

func TestPruneOfADirectoryWritesAMarkerUnlessItIsFull(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	v := inDirectory(t)
	create(t, c, v)
	awaitNextID()
	last := create(t, c, v)
	marked := false
	plan, err := PlanPrune(t.Context(), &Vault{Store: localLock{v.Store, func(name string) error {
		marked = strings.HasSuffix(name, markerExtension)
		return syscall.ENOSPC
	}}}, keeping(1))
	must(t, err)
	_, err = plan.Run(t.Context())
	must(t, err)
	wantListed(t, v, last)
	if !marked {
		t.Error("a backup on another host cannot notice the prune")
	}
}

func TestOrphansInABucket(t *testing.T) {
	v, server := inFakeBucket(t)
	server.change(func() { server.clockSkew = -3 * day })
	c, ctx := connect(t, whippettest.Start(t)), t.Context()
	shop(t, c)
	first := create(t, c, v)
	send(t, c, "orders", 0, 1)
	killBackup(t, c, v)
	server.age(6 * day)
	wantOrphansDeleted(t, v, 0) // the next backup may resume
	server.age(2 * day)
	wantOrphansDeleted(t, v, 2)

	killBackup(t, c, v)
	must(t, c.PurgeTopic(ctx, "shop", "orders"))
	send(t, c, "orders", 0, 1)
	second := create(t, c, v)
	server.age(day)
	wantOrphansDeleted(t, v, 0) // it may be running

	// A backup that began four days ago is still running: one of this release, and then an older one.
	server.age(2 * day)
	began := time.Now().Add(-4 * day)
	beating := &heartbeat{store: v.Store, backup: newID(began), last: time.Now()}
	must(t, beating.beat(ctx))
	wantOrphansDeleted(t, v, 0)
	index, err := v.index(ctx)
	must(t, err)
	stale := beating.backup + "." + newID(time.Now().Add(-3*day))
	must(t, v.Store.Rename(ctx, manifestName(index.heartbeats[0], heartbeatExtension), manifestName(stale, heartbeatExtension)))
	draft := path.Join(objects, first.Cluster, unfinished)
	must(t, v.putManifest(ctx, draft, &Manifest{ID: beating.backup, Began: began, Cluster: first.Cluster}))
	wantOrphansDeleted(t, v, 0)

	server.age(3 * day)
	wantOrphansDeleted(t, v, 2)
	wantListed(t, v, first, second)
	wantOnlyFilesOf(t, v, first, second)
	if sizes, _ := v.Store.List(ctx, manifests); len(sizes) != 2 {
		t.Errorf("left: %v", sizes)
	}
}

func TestLongBackupWritesHeartbeats(t *testing.T) {
	t.Parallel()
	v := inLocklessStore(t)
	h := &heartbeat{store: v.Store, backup: newID(time.Now()), every: heartbeatEvery}
	for _, tt := range []struct {
		silence time.Duration
		beats   int
		err     error
	}{{time.Hour, 0, nil}, {7 * time.Hour, 1, nil}, {40 * time.Hour, 1, errSuspended}} {
		h.last = time.Now().Add(-tt.silence)
		err := errors.Join(h.beat(t.Context()), h.beat(t.Context()))
		index, _ := v.index(t.Context())
		if !errors.Is(err, tt.err) || len(index.heartbeats) != tt.beats {
			t.Errorf("after %v: %v, %v", tt.silence, index.heartbeats, err)
		}
	}

	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 1)
	v = inLocklessStore(t)
	m, err := Create(t.Context(), c, v, Options{heartbeatEvery: time.Nanosecond})
	must(t, err)
	index, err := v.index(t.Context())
	must(t, err)
	if len(index.heartbeats) != 2 {
		t.Fatalf("want one heartbeat before the segment and one before the commit: %v", index.heartbeats)
	}
	if began, fresh := parseHeartbeat(index.heartbeats[0]); !fresh || !began.Equal(m.Began.Truncate(time.Second)) {
		t.Errorf("heartbeat %s: began %v, fresh %t", index.heartbeats[0], began, fresh)
	}
}
