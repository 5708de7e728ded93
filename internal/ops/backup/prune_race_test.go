package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
	"github.com/whippetmq/whippet/whippettest"
)

// lockless is a store that cannot exclude other commands, like a bucket.
type lockless struct{ Store }

func (lockless) Lock() (io.Closer, error) { return noLock, nil }

func inLocklessStore(t *testing.T) *Vault {
	files := vfs.NewMem(0)
	must(t, files.MkdirAll("/b"))
	return &Vault{Store: lockless{Directory(files, "/b")}}
}

var errKilled = errors.New("killed")

// process is one command's view of a bucket. Each of its operations waits for its turn, and is atomic for one object only.
type process struct {
	lockless

	mu      sync.Mutex // one operation waits at a time
	waiting chan struct{}
	proceed chan bool // false = it is killed
	done    chan error
	killed  bool
}

func (p *process) step(operation func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.killed {
		p.waiting <- struct{}{}
		p.killed = !<-p.proceed
	}
	if p.killed {
		return errKilled
	}
	return operation()
}

func (p *process) Put(ctx context.Context, name string, content []byte) error {
	return p.step(func() error { return p.Store.Put(ctx, name, content) })
}

func (p *process) Get(ctx context.Context, name string) (content []byte, err error) {
	err = p.step(func() error {
		content, err = p.Store.Get(ctx, name)
		return err
	})
	return content, err
}

func (p *process) List(ctx context.Context, below string) (sizes map[string]int64, err error) {
	err = p.step(func() error {
		sizes, err = p.Store.List(ctx, below)
		return err
	})
	return sizes, err
}

func (p *process) Delete(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := p.step(func() error { return p.Store.Delete(ctx, []string{name}) }); err != nil {
			return err
		}
	}
	return nil
}

func (p *process) Rename(ctx context.Context, from, to string) error {
	content, err := p.Get(ctx, from)
	if err == nil {
		err = p.Delete(ctx, []string{from})
	}
	if err != nil {
		return err
	}
	return p.Put(ctx, to, content)
}

func (p *process) Walk(ctx context.Context, below string, visit func(objstore.Object) error) error {
	sizes, err := p.List(ctx, below)
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if err := visit(objstore.Object{Name: name, Size: sizes[name]}); err != nil {
			return err
		}
	}
	return err
}

// aging is a store whose objects are new until a test makes them old.
type aging struct {
	Store

	old sync.Map
}

func (s *aging) ageAll(t *testing.T) {
	sizes, err := s.List(t.Context(), "")
	must(t, err)
	for name := range sizes {
		s.old.Store(name, true)
	}
}

func (s *aging) Put(ctx context.Context, name string, content []byte) error {
	s.old.Delete(name)
	return s.Store.Put(ctx, name, content)
}

func (s *aging) Stat(ctx context.Context, name string) (s3.ObjectInfo, error) {
	info, err := s.Store.Stat(ctx, name)
	if _, old := s.old.Load(name); old {
		info.Age = 30 * day
	}
	return info, err
}

// pruneRace runs backups and prunes on one store, and decides the order of their operations.
type pruneRace struct {
	t       *testing.T
	rng     *rand.Rand
	client  *client.Client
	vault   *Vault
	running []*process           // each waits for its turn
	listed  map[string]*Manifest // all backups that have ever been listed
	store   *aging
}

func newPruneRace(t *testing.T, c *client.Client, seed uint64) *pruneRace {
	store := &aging{Store: inLocklessStore(t).Store}
	return &pruneRace{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), client: c, vault: &Vault{Store: store}, listed: map[string]*Manifest{}, store: store,
	}
}

func (r *pruneRace) start(command func(*Vault) error) *process {
	p := &process{lockless: lockless{r.vault.Store}, waiting: make(chan struct{}), proceed: make(chan bool), done: make(chan error)}
	go func() { p.done <- command(&Vault{Store: p}) }()
	r.running = append(r.running, p)
	r.await(p)
	return p
}

// await returns when a process waits for its turn again, or has ended.
func (r *pruneRace) await(p *process) {
	select {
	case <-p.waiting:
	case err := <-p.done:
		if err != nil && !p.killed && !r.prunedAtOnce(err) {
			r.t.Error(err)
		}
		r.running = slices.DeleteFunc(r.running, func(other *process) bool { return other == p })
	}
}

// prunedAtOnce reports whether a backup has failed because it was listed and pruned before it could read its manifest back.
func (r *pruneRace) prunedAtOnce(err error) bool {
	missing, ok := errors.AsType[*fs.PathError](err)
	return ok && errors.Is(err, fs.ErrNotExist) && r.listed[strings.TrimSuffix(path.Base(missing.Path), extension)] != nil &&
		strings.Contains(err.Error(), "reading it back")
}

func (r *pruneRace) backUp(v *Vault) error {
	_, err := Create(r.t.Context(), r.client, v, Options{full: 8 << 10})
	return err
}

func (r *pruneRace) startPrune() {
	options := keeping(1)
	if newest, err := r.vault.Find(r.t.Context(), ""); err == nil && r.rng.IntN(2) == 0 {
		options = deleting(newest.ID) // the next backup writes the same names again
	}
	r.start(func(v *Vault) error {
		_, err := prune(r.t, v, options)
		if errors.Is(err, errOtherPrune) || errors.Is(err, ErrNone) {
			return nil
		}
		return err
	})
}

// run lets a process do up to n operations, and checks the invariant after each. It reports whether the process still runs.
func (r *pruneRace) run(p *process, n int) bool {
	for ; n > 0 && slices.Contains(r.running, p); n-- {
		p.proceed <- true
		r.await(p)
		r.checkListed()
	}
	return slices.Contains(r.running, p)
}

func (r *pruneRace) kill(p *process) {
	p.proceed <- false
	r.await(p)
}

func (r *pruneRace) advance() {
	p := r.running[r.rng.IntN(len(r.running))]
	if r.run(p, 1+r.rng.IntN(1<<r.rng.IntN(7))) && r.rng.IntN(15) == 0 {
		r.kill(p)
	}
}

func (r *pruneRace) checkListed() {
	index, err := r.vault.index(r.t.Context())
	must(r.t, err)
	sizes, err := r.vault.Store.List(r.t.Context(), objects)
	must(r.t, err)
	for _, id := range index.listed {
		if r.listed[id] == nil {
			r.listed[id], err = r.vault.Find(r.t.Context(), id)
			must(r.t, err)
		}
		for o := range r.listed[id].objects() {
			if sizes[o.Name] != o.Size {
				r.t.Fatalf("backup %s is listed without %s", id, o.Name)
			}
		}
	}
}

// checkEnd prunes after all interrupted backups have become stale. Only the files of the last backup may remain.
func (r *pruneRace) checkEnd() {
	t := r.t
	send(t, r.client, "orders", 0, 1)
	last := create(t, r.client, r.vault)
	r.store.ageAll(t)
	_, err := prune(t, r.vault, keeping(1))
	must(t, err)
	wantListed(t, r.vault, last)
	wantOnlyFilesOf(t, r.vault, last)
	index, err := r.vault.index(t.Context())
	must(t, err)
	if len(index.pruned) > 0 {
		t.Errorf("tombstones are left: %v", index.pruned)
	}
}

// Every listed backup is whole, however backups and prunes are interleaved and killed.
func TestPruneBesideBackupsAndKills(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	_, err := c.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{Partitions: 1})
	must(t, err)
	seeds := uint64(30)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		must(t, c.PurgeTopic(t.Context(), "shop", "orders"))
		send(t, c, "orders", 0, 3)
		r := newPruneRace(t, c, seed)
		create(t, c, r.vault)
		for commands := 0; commands < 16 || len(r.running) > 0; {
			if commands == 16 || len(r.running) > r.rng.IntN(4) {
				r.advance()
				continue
			}
			commands++
			if len(r.running) == 0 && r.rng.IntN(2) == 0 {
				r.store.ageAll(t) // later backups may write the orphans again while they are deleted
			}
			switch r.rng.IntN(5) {
			case 0:
				send(t, c, "orders", 0, 1)
			case 1, 2:
				r.start(r.backUp)
			default:
				r.startPrune()
			}
		}
		r.checkEnd()
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// The deletion of the newest backup meets a backup that reuses or rewrites its objects. One command stops before each of its operations
// in turn, and is killed or continues after the other has run.
func TestPruneAndBackupAtEachOperation(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t))
	_, err := c.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{Partitions: 1})
	must(t, err)
	for _, tt := range []struct {
		pruneFirst, killed bool
		headStart          int // operations of the other command
	}{{true, false, 0}, {true, false, 5}, {true, true, 0}, {false, false, 0}, {false, true, 0}} {
		for operations, stopped := 0, true; stopped; operations++ {
			must(t, c.PurgeTopic(t.Context(), "shop", "orders"))
			send(t, c, "orders", 0, 1)
			r := newPruneRace(t, c, 0)
			newest := create(t, c, r.vault)
			first := r.start(func(v *Vault) error {
				_, err := prune(t, v, deleting(newest.ID))
				return err
			})
			second := r.start(r.backUp)
			if !tt.pruneFirst {
				first, second = second, first
			}
			r.run(second, tt.headStart)
			stopped = r.run(first, operations)
			if stopped && tt.killed {
				r.kill(first)
			}
			r.run(second, math.MaxInt)
			r.run(first, math.MaxInt)
			r.checkEnd()
			if t.Failed() {
				t.Fatalf("%+v, after %d operations", tt, operations)
			}
		}
	}
}
