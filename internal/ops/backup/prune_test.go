package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/whippettest"
)

func prune(t *testing.T, v *Vault, o PruneOptions) (*Prune, error) {
	t.Helper()
	plan, err := PlanPrune(t.Context(), v, o)
	if err == nil {
		_, err = plan.Run(t.Context())
	}
	return plan, err
}

func keeping(n int) PruneOptions { return PruneOptions{Policy: Policy{Keep: n}} }

func deleting(ids ...string) PruneOptions { return PruneOptions{Policy: Policy{IDs: ids}} }

// wantListed checks which backups are listed, and that they are whole.
func wantListed(t *testing.T, v *Vault, want ...*Manifest) {
	t.Helper()
	list, err := v.List(t.Context())
	must(t, err)
	if !slices.EqualFunc(list, want, func(e Entry, m *Manifest) bool { return e.ID == m.ID }) {
		t.Fatalf("%d backups are listed, want %d: %v", len(list), len(want), list)
	}
	for _, e := range list {
		must(t, Verify(t.Context(), v, e.Manifest))
	}
}

func storedBytes(t *testing.T, v *Vault) (sum int64) {
	t.Helper()
	sizes, err := v.Store.List(t.Context(), objects)
	must(t, err)
	for name, size := range sizes {
		if path.Base(name) != unfinished {
			sum += size
		}
	}
	return sum
}

func TestPolicy(t *testing.T) {
	t.Parallel()
	now := time.Now()
	// Each letter is a cluster's backup, newest first and one per day. A capital letter has gaps, and ? has an unknown cluster.
	for _, tt := range []struct {
		backups string
		policy  Policy
		want    string // . = pruned
	}{
		{"aaaa", Policy{Keep: 2}, "aa.."},
		{"aaaa", Policy{KeepWithin: 60 * time.Hour}, "aa.."},
		{"aaaa", Policy{Keep: 1, KeepWithin: 80 * time.Hour}, "aaa."},
		{"aaaa", Policy{Keep: 3, KeepWithin: time.Hour}, "aaa."},
		{"aabb", Policy{KeepWithin: time.Hour}, "a.b."},
		{"aaabbb", Policy{Keep: 2}, "aa.bb."},
		{"AAAaa", Policy{Keep: 2}, "AA.a."},
		{"AaBb", Policy{Keep: 1}, "AaBb"},
		{"a?a?", Policy{Keep: 1}, "a?.?"},
		{"a?a", Policy{IDs: []string{"0", "1"}}, "..a"},
		{"aaa", Policy{Keep: 1, IDs: []string{"0"}}, ".a."},
	} {
		var backups []candidate
		for i, letter := range tt.backups {
			b := candidate{&Manifest{ID: fmt.Sprint(i), Began: now.Add(-time.Duration(i+1) * 24 * time.Hour)}, int(letter | ' ')}
			if letter == '?' {
				b.cluster = unknownCluster
			} else if letter < 'a' {
				b.Missing = 1
			}
			backups = append(backups, b)
		}
		_, pruned, _ := tt.policy.apply(backups, now)
		got := []byte(tt.backups)
		for _, b := range pruned {
			got[slices.Index(backups, b)] = '.'
		}
		if string(got) != tt.want {
			t.Errorf("%s with %+v: %s, want %s", tt.backups, tt.policy, got, tt.want)
		}
	}
}

func TestPrune(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	v := inDirectory(t)
	var all []*Manifest
	for range 4 {
		must(t, c.PurgeTopic(t.Context(), "shop", "bills"))
		send(t, c, "bills", 0, 2)
		send(t, c, "orders", 0, 10)
		all = append(all, create(t, c, v))
	}
	replacement := connect(t, whippettest.Start(t)) // it has the same name
	empty := []*Manifest{create(t, replacement, v), create(t, replacement, v)}

	before := storedBytes(t, v)
	options := keeping(1)
	options.batch = 1
	plan, err := PlanPrune(t.Context(), v, options)
	must(t, err)
	wantListed(t, v, slices.Concat(all, empty)...)
	result, err := plan.Run(t.Context())
	must(t, err)
	wantListed(t, v, all[3], empty[1])
	left := storedBytes(t, v)
	if left != all[3].Bytes+empty[1].Bytes || result.Bytes != before-left || plan.Bytes != result.Bytes {
		t.Errorf("%d of %d bytes are left; planned %d, reported %d", left, before, plan.Bytes, result.Bytes)
	}

	_, err = prune(t, v, deleting(all[3].ID, "unknown"))
	if !errors.Is(err, ErrNone) {
		t.Errorf("an unknown ID: %v", err)
	}
	_, err = prune(t, v, deleting(all[3].ID, empty[1].ID))
	must(t, err)
	if sizes, _ := v.Store.List(t.Context(), ""); len(sizes) != 1 {
		t.Errorf("more than the lock is left: %v", sizes)
	}
}

func TestPruneStopsAtUnknownManifests(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	v := inDirectory(t)
	first, second := create(t, c, v), create(t, c, v)
	newer, escaping := *first, *first
	newer.Format = formatHidden + 1
	escaping.Catalog.Name = "data/../../elsewhere"
	for want, m := range map[string]*Manifest{"upgrade whippet": &newer, "not in data/": &escaping, "checksum": nil} {
		name := manifestName("0", extension)
		must(t, v.Store.Put(t.Context(), name, []byte("{")))
		if m != nil {
			must(t, v.putManifest(t.Context(), name, m))
		}
		_, err := prune(t, v, keeping(1))
		wantError(t, err, want)
		must(t, v.Store.Delete(t.Context(), []string{name}))
		wantListed(t, v, first, second)
	}
}

func TestPruneOfEncryptedBackups(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	blind := inDirectory(t)
	withKey := func(fill string) *Vault {
		v := &Vault{Store: blind.Store}
		must(t, v.Encrypt([]byte(strings.Repeat(fill, 32))))
		return v
	}
	old := create(t, c, withKey("a"))
	create(t, c, withKey("b"))
	newest := create(t, c, withKey("b"))
	_, err := prune(t, blind, keeping(1))
	wantError(t, err, "--encryption-key")
	_, err = prune(t, withKey("c"), keeping(1))
	wantError(t, err, "key is wrong")
	plan, err := prune(t, withKey("b"), keeping(1))
	must(t, err)
	if len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], old.ID) {
		t.Errorf("notes: %v", plan.Notes)
	}
	wantListed(t, blind, old, newest)
	_, err = prune(t, blind, deleting(old.ID))
	must(t, err)
	wantListed(t, withKey("b"), newest)
}

func TestPruneInABucket(t *testing.T) {
	server := &fakeS3{t: t, objects: map[string][]byte{}}
	web := httptest.NewServer(server)
	defer web.Close()
	useS3(t, web.URL)
	set := func(headers http.Header, noDelete bool) {
		server.mu.Lock()
		defer server.mu.Unlock()
		server.headers = headers
		server.noDelete = noDelete
	}
	v := &Vault{Store: quickBucket(t, "shop/b", time.Minute)}
	c := connect(t, whippettest.Start(t))
	set(nil, true)
	first, second := create(t, c, v), create(t, c, v)
	_, err := prune(t, v, keeping(1))
	wantError(t, err, "s3:DeleteObject")

	set(http.Header{"X-Amz-Object-Lock-Retain-Until-Date": {time.Now().Add(time.Hour).UTC().Format(time.RFC3339)}}, false)
	_, err = prune(t, v, keeping(1))
	wantError(t, err, "object lock")

	// An older release has written its catalog, and is copying.
	must(t, v.Store.Put(t.Context(), path.Join(objects, first.Cluster, catalogs, sumOf(nil)), nil))
	modified := func(age time.Duration) http.Header {
		return http.Header{"Last-Modified": {time.Now().Add(-age).UTC().Format(http.TimeFormat)}, "X-Amz-Version-Id": {"1"}}
	}
	set(modified(time.Hour), false)
	if _, err := prune(t, v, keeping(1)); !errors.Is(err, ErrOlderBackup) {
		t.Fatalf("beside an older release: %v", err)
	}
	wantListed(t, v, first, second)

	set(modified(staleAfter+time.Hour), false)
	plan, err := prune(t, v, keeping(1))
	must(t, err)
	if len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], "lifecycle rule") {
		t.Errorf("notes: %v", plan.Notes)
	}
	wantListed(t, v, second)
	if sizes, _ := v.Store.List(t.Context(), manifests); len(sizes) != 1 {
		t.Errorf("left: %v", slices.Sorted(maps.Keys(sizes)))
	}
}

// midPut calls a function before an object whose name has a suffix is stored for the first time.
type midPut struct {
	Store
	suffix string
	before func()
}

func (s *midPut) Put(ctx context.Context, name string, content []byte) error {
	if before := s.before; strings.HasSuffix(name, s.suffix) && before != nil {
		s.before = nil
		before()
	}
	return s.Store.Put(ctx, name, content)
}

func TestBackupBesideAPrune(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 30)
	v := inLocklessStore(t)
	marker := manifestName(newID(time.Now()), markerExtension)
	startPrune := func() { must(t, v.Store.Put(t.Context(), marker, nil)) }
	repeated := create(t, c, &Vault{Store: &midPut{v.Store, pendingExtension, startPrune}})
	_, err := prune(t, v, keeping(1))
	must(t, err)
	wantListed(t, v, repeated)
	if left := storedBytes(t, v); left != repeated.Bytes {
		t.Errorf("%d bytes are left of a backup of %d that was copied twice", left, repeated.Bytes)
	}

	// A backup relies on being the only one to name its own objects.
	send(t, c, "orders", 0, 30)
	var other *Manifest
	slow := create(t, c, &Vault{Store: &midPut{v.Store, pendingExtension, func() {
		must(t, v.Store.Delete(t.Context(), []string{marker}))
		other = create(t, c, v)
	}}})
	for o := range other.objects() {
		if slow.owns(o) {
			t.Errorf("backup %s has reused %s", other.ID, o.Name)
		}
	}
}

// An older release rewrites the catalog of its previous backup when it starts another one.
func TestPruneBesideAnOlderRelease(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	dir := t.TempDir()
	v := &Vault{Store: lockless{Directory(vfs.OS(), dir)}}
	m := create(t, c, v)
	older := path.Join(path.Dir(m.Catalog.Name), m.Catalog.Sum)
	must(t, v.Store.Rename(t.Context(), m.Catalog.Name, older))
	m.Catalog.Name = older
	must(t, v.putManifest(t.Context(), manifestName(m.ID, extension), m))
	writtenAt := func(at time.Time) { must(t, os.Chtimes(filepath.Join(dir, older), at, at)) }
	newer := create(t, c, v)
	writtenAt(time.Now().Add(time.Second))
	options := keeping(1)
	if _, err := prune(t, v, options); !errors.Is(err, ErrOlderBackup) {
		t.Fatal(err)
	}
	wantListed(t, v, m, newer)

	writtenAt(m.Began) // a bucket's times have whole seconds
	_, err := prune(t, v, options)
	must(t, err)
	must(t, Verify(t.Context(), v, m))

	options.Force = true
	_, err = prune(t, v, options)
	must(t, err)
	wantListed(t, v, newer)
	if left := storedBytes(t, v); left != newer.Bytes {
		t.Errorf("%d bytes are left, want %d", left, newer.Bytes)
	}
}

// BenchmarkPruneMemory reports the peak of the live heap while 99 backups that share no object are pruned.
func BenchmarkPruneMemory(b *testing.B) {
	for _, backups := range []int{10, 100} {
		b.Run(fmt.Sprintf("%dx10000", backups), func(b *testing.B) {
			var peak uint64
			for b.Loop() {
				v := &Vault{Store: Directory(vfs.OS(), b.TempDir())}
				var options PruneOptions
				for i := range backups {
					m := &Manifest{Format: format, ID: fmt.Sprintf("%03d", i), Partitions: make([]Partition, 1)}
					for j := range 10_000 {
						name := fmt.Sprintf("data/%032d/%d/%020d-%016x", 0, i, j, j)
						m.Partitions[0].Segments = append(m.Partitions[0].Segments, Segment{Object: Object{Name: name, Size: 1}})
					}
					if err := v.putManifest(b.Context(), manifestName(m.ID, extension), m); err != nil {
						b.Fatal(err)
					}
					options.IDs = append(options.IDs, m.ID)
				}
				options.IDs = options.IDs[:backups-1]
				options.Progress = func(_ string, done, _ int) {
					if done%10_000 < 1000 {
						var stats runtime.MemStats
						runtime.GC()
						runtime.ReadMemStats(&stats)
						peak = max(peak, stats.HeapAlloc)
					}
				}
				plan, err := PlanPrune(b.Context(), v, options)
				if err == nil {
					_, err = plan.Run(b.Context())
				}
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(peak)/1e6, "peak-MB")
		})
	}
}
