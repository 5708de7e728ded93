package iggyimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// workers is the number of partitions that are read at a time.
	workers = 4
	// quietPeriod is the least time between the inventories of a final run. By default, Iggy's consumers commit every second.
	quietPeriod = 1500 * time.Millisecond
)

// Options describe a run.
type Options struct {
	Source     source.Config
	Supplement Supplement
	Exclude    Exclusions
	// Final also copies offsets and users, and enables retention. It fails if the source changes meanwhile, or its groups have members.
	Final bool
	// DryRun stops before the first write.
	DryRun bool
	// AllowUnencrypted accepts a target without encryption at rest, whatever the source does.
	AllowUnencrypted bool
	// AllowDeletion accepts that the target's retention deletes messages which the source may still have.
	AllowDeletion bool
	// IgnoreMembers accepts members in the source's groups. Iggy can keep those that it had before a restart indefinitely.
	IgnoreMembers bool
	// SkipUnreadable accepts a source that does not return some of its messages.
	SkipUnreadable bool
	// OnProgress, if set, is called after each write of messages, by one goroutine at a time.
	OnProgress func(Progress)

	cheapHashes bool // for tests
}

// Exclusions name the items to leave out. A topic is STREAM/TOPIC.
type Exclusions struct{ Streams, Topics, Users []string }

type run struct {
	Options
	target        *client.Client
	maxFrame      int
	readers       [workers]*source.Reader
	sourceVersion string
	inventory     *inventory
	inventoriedAt time.Time
	plan          *plan
	copies        map[source.Partition]*partitionCopy

	mu       sync.Mutex
	progress Progress
}

// Run makes one pass over the source. The target's client must not have an encryption key.
func Run(ctx context.Context, target *client.Client, o Options) (*Report, error) {
	r := &run{Options: o, target: target, copies: map[source.Partition]*partitionCopy{}}
	for i := range r.readers {
		r.readers[i] = source.New(o.Source)
		defer r.readers[i].Close()
	}
	if err := r.prepare(ctx); err != nil {
		return nil, fmt.Errorf("%w. Nothing was changed", err)
	}
	if !o.DryRun {
		if err := r.execute(ctx); err != nil {
			return nil, err
		}
	}
	if o.DryRun || !o.Final {
		if err := r.noteRetention(ctx); err != nil {
			return nil, err
		}
	}
	return r.report(), nil
}

// prepare reads and compares both sides.
func (r *run) prepare(ctx context.Context) error {
	session, err := r.readers[0].Login(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	catalog, err := r.readCatalog(ctx)
	if err != nil {
		return err
	}
	var clients notes
	if r.Final {
		clients = r.noteClients(ctx)
	}
	if r.inventory, err = r.takeInventory(ctx); err != nil {
		return err
	}
	r.inventory.notes = append(r.inventory.notes, clients...)
	r.sourceVersion, r.inventoriedAt = session.ServerVersion, time.Now()
	logins, err := r.verifyLogins(ctx)
	if err != nil {
		return err
	}
	extensions, err := r.readExtensions(ctx)
	if err != nil {
		return err
	}
	if r.plan, err = newPlan(r.inventory, catalog, logins, r.Supplement.Consumers); err != nil {
		return err
	}
	if extensions != nil {
		if err := r.checkExtensions(extensions, catalog); err != nil {
			return err
		}
	}
	if err := r.checkSecrets(ctx, logins); err != nil {
		return err
	}
	if err := r.checkEncryption(ctx); err != nil {
		return err
	}
	for _, t := range r.inventory.topics {
		size := int(min(stepBytes, cmp.Or(t.pendingCopy().SealSize()/2, stepBytes))) // a segment is sealed only between writes
		for _, p := range t.partitions {
			r.copies[p.Partition] = &partitionCopy{recordWriter: recordWriter{partition: p.ID}, run: r, source: p, writeSize: size}
		}
	}
	return r.eachPartition(ctx, r.inventory, func(ctx context.Context, from *source.Reader, p *partition) error {
		return r.copies[p.Partition].resume(ctx, from)
	})
}

func (r *run) execute(ctx context.Context) error {
	for _, entry := range r.plan.create {
		if err := r.restoreTopic(ctx, entry); err != nil {
			return err
		}
	}
	err := r.eachPartition(ctx, r.inventory, func(ctx context.Context, from *source.Reader, p *partition) error {
		return r.copies[p.Partition].copyMessages(ctx, from)
	})
	if err != nil || !r.Final {
		return err
	}
	if !clock.Sleep(ctx, quietPeriod-time.Since(r.inventoriedAt)) {
		return context.Cause(ctx)
	}
	later, err := r.takeInventory(ctx)
	if err != nil {
		return err
	}
	if item := r.inventory.changedItem(later); item != "" {
		return fmt.Errorf("the source is still in use: %s has changed. Stop its applications, and repeat the final pass", item)
	}
	if err := r.checkNoMembers(later); err != nil {
		return err
	}
	return r.finish(ctx)
}

func (r *run) finish(ctx context.Context) error {
	catalog, err := r.readCatalog(ctx)
	if err != nil {
		return err
	}
	for _, t := range r.inventory.topics {
		if there := t.in(catalog); there == nil || there.CreatedAt != t.CreatedAt {
			return fmt.Errorf("%v was deleted on the target during the import", t)
		}
	}
	if err := r.copyConsumers(ctx, catalog); err != nil {
		return err
	}
	if err := r.checkRetention(ctx, catalog); err != nil {
		return err
	}
	if err := r.createUsers(ctx, catalog); err != nil {
		return err
	}
	for _, t := range r.inventory.topics {
		there := t.in(catalog)
		wanted, _ := t.pendingCopy().ExplicitFactor()
		if factor, set := there.ExplicitFactor(); set && factor < wanted {
			r.plan.notes.add(Adjusted, t.String(), "its replication factor is %d instead of %d", factor, wanted)
		}
		if there.ImportPending() {
			if err := r.restoreTopic(ctx, restoreEntry(t.stream, t.finishedCopy(there))); err != nil {
				return err
			}
		}
	}
	return nil
}

// readCatalog also checks that the target can take an import, and sets maxFrame.
func (r *run) readCatalog(ctx context.Context) (*metadata.Catalog, error) {
	capabilities, err := r.target.Capabilities(ctx)
	if err != nil {
		return nil, fmt.Errorf("target: %w", err)
	}
	r.maxFrame = cmp.Or(capabilities.MaxFrame, wire.DefaultMaxFrame)
	exported, err := r.target.ExportCatalog(ctx)
	switch {
	case errors.Is(err, wire.ErrUnauthorized):
		return nil, fmt.Errorf("target: log in as its root user: %w", err)
	case errors.Is(err, wire.ErrInvalidCommand), errors.Is(err, wire.ErrFeatureUnavailable), err == nil && len(exported) == 0:
		return nil, errors.New("the target must be a Whippet cluster, and its transport must not be HTTP")
	case err != nil:
		return nil, fmt.Errorf("target: %w", err)
	}
	catalog, err := metadata.ReadBackup(exported)
	if err != nil {
		return nil, fmt.Errorf("target: %w", err)
	}
	if catalog.Version() < metadata.Oldest {
		return nil, fmt.Errorf("the target needs cluster version %d: start and upgrade all its nodes", metadata.Oldest)
	}
	return catalog, nil
}

func (r *run) restoreTopic(ctx context.Context, entry metadata.RestoreTopic) error {
	body := entry.Append(nil)
	err := r.target.RestoreTopic(ctx, body)
	if errors.Is(err, wire.ErrTooManyPartitions) {
		err = fmt.Errorf("the source has %d partitions; raise metadata.partitions_max or the nodes' memory: %w", len(r.inventory.partitions), err)
	}
	if err != nil {
		return fmt.Errorf("target: %s: %w", metadata.RestoredName(metadata.OpRestoreTopic, body), err)
	}
	return nil
}

// eachPartition calls f concurrently, each time with a reader that is otherwise idle. It stops at the first error.
func (r *run) eachPartition(ctx context.Context, inv *inventory, f func(context.Context, *source.Reader, *partition) error) error {
	g, ctx := errgroup.WithContext(ctx)
	var taken atomic.Int64
	for _, from := range r.readers[:min(workers, len(inv.partitions))] {
		g.Go(func() error {
			for i := taken.Add(1) - 1; i < int64(len(inv.partitions)); i = taken.Add(1) - 1 {
				if err := f(ctx, from, inv.partitions[i]); err != nil {
					return fmt.Errorf("%v: %w", inv.partitions[i], err)
				}
			}
			return nil
		})
	}
	return g.Wait()
}
