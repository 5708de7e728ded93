package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

const (
	// atOnce is how many partitions are copied at a time.
	atOnce = 4
	// step is how much is read or restored with one request.
	step = 1 << 20
	// full is when a segment is not added to any more. It is in memory as a whole.
	full = 32 << 20
	// passes is how often a backup begins anew because topics were deleted or purged.
	passes = 10
	// unfinished is the name of a manifest that says what the last backup has copied so far. It takes the place of the one before it.
	unfinished = "unfinished"
	// noteEvery is how much more is copied than the manifest is long before it is written again.
	noteEvery = 50
)

// Options of [Create].
type Options struct {
	Release string
	Rate    uint64 // bytes per second that are read from the cluster, for the sake of its users; 0 = as fast as it goes

	full int // tests have smaller segments
}

// copying is one run of Create.
type copying struct {
	Options

	client   *client.Client
	vault    *Vault
	cluster  string
	pace     pace
	copied   atomic.Int64
	manifest *Manifest // its catalog does not change while partitions are copied

	noting atomic.Bool // who sets it may write what is unfinished
	noteAt int64       // copied bytes; of who set noting

	mu     sync.Mutex
	stored map[replica.GroupID]Partition // what the store has already, also of this backup
}

// Create makes a backup of the cluster.
func Create(ctx context.Context, c *client.Client, v *Vault, o Options) (*Manifest, error) {
	caps, err := c.Capabilities(ctx)
	if err != nil {
		return nil, err
	}
	if o.full == 0 {
		o.full = full
	}
	if o.Rate > 0 {
		slow := *v
		slow.Store = gently(v.Store)
		v = &slow
	}
	lock, err := v.Store.Lock()
	if err != nil {
		return nil, err
	}
	defer lock.Close() //nolint:errcheck // nothing was written
	began := time.Now().UTC().Truncate(time.Millisecond)
	var unique [2]byte
	_, _ = rand.Read(unique[:]) // never fails
	m := &Manifest{
		Format: format, ID: strings.ReplaceAll(began.Format("20060102-150405.000-"), ".", "") + hex.EncodeToString(unique[:]), Release: o.Release,
		Began:   began,
		Cluster: caps.ClusterID.Hex(), Encrypted: v.Seal != nil,
	}
	r := &copying{Options: o, client: c, vault: v, cluster: path.Join("data", m.Cluster), pace: pace{rate: o.Rate},
		manifest: m, stored: map[replica.GroupID]Partition{}}
	cat, b, err := export(ctx, c)
	if err == nil {
		err = r.survey(ctx, cat)
	}
	for range passes {
		if err != nil {
			return nil, err
		}
		if m.Catalog, err = r.vault.put(ctx, path.Join(r.cluster, "catalog")+"/", b); err != nil {
			return nil, err
		}
		if m.Partitions, err = r.partitions(ctx, cat); err != nil && !gone(err) {
			return nil, err
		}
		missed := err
		// What was deleted or purged meanwhile may be half of what it was.
		was := cat
		if cat, b, err = export(ctx, c); err == nil && !r.lost(was, cat) {
			if missed != nil {
				return nil, missed
			}
			return m, r.finish(ctx)
		}
	}
	if err == nil {
		err = errors.New("topics are deleted or purged faster than they can be copied")
	}
	return nil, err
}

// survey looks for segments that need not be copied: those of the newest backup of the same cluster, under the same key, that are still
// there. It may be one that was interrupted. Damage that leaves the size is found by [Verify] only: to read all segments each time would
// take as long as to copy them.
func (r *copying) survey(ctx context.Context, now *metadata.Catalog) error {
	list, err := r.vault.List(ctx)
	if err != nil {
		return err
	}
	begun, err := r.vault.manifest(ctx, path.Join(r.cluster, unfinished))
	if err == nil { // else there is none
		// In front, since it has the id of the last one that was finished when none was interrupted since.
		list = slices.Insert(list, 0, Entry{begun.ID, begun, nil})
		slices.SortStableFunc(list, func(a, b Entry) int { return strings.Compare(a.ID, b.ID) })
	}
	for i := len(list) - 1; i >= 0; i-- {
		last := list[i].Manifest
		if last == nil || last.Cluster != r.manifest.Cluster || last.Encrypted != r.manifest.Encrypted {
			continue
		}
		was, err := r.vault.catalog(ctx, last)
		if err != nil {
			continue // of another key, or damaged
		}
		sizes, err := r.vault.Store.List(ctx, r.cluster)
		if err != nil {
			return err
		}
		for _, p := range last.Partitions {
			p.Segments = slices.DeleteFunc(p.Segments, func(s Segment) bool { return sizes[s.Name] != s.Size })
			r.stored[p.Group] = p
		}
		r.lost(was, now) // an interrupted backup may have half of what was purged, and half of what came behind
		return nil
	}
	return nil
}

// note writes down what is copied, for the next backup if this one is interrupted.
func (r *copying) note(ctx context.Context) error {
	if !r.noting.CompareAndSwap(false, true) {
		return nil // the next one has it
	}
	defer r.noting.Store(false)
	copied := r.copied.Load()
	if copied < r.noteAt {
		return nil
	}
	m := *r.manifest
	r.mu.Lock()
	m.Partitions = slices.Collect(maps.Values(r.stored))
	r.mu.Unlock()
	b, err := m.encode()
	if err != nil {
		return err
	}
	r.noteAt = copied + noteEvery*int64(len(b))
	return r.vault.Store.Put(ctx, path.Join(r.cluster, unfinished), b)
}

// export reads what a cluster has of streams, topics and users.
func export(ctx context.Context, c *client.Client) (*metadata.Catalog, []byte, error) {
	b, err := c.ExportCatalog(ctx)
	if errors.Is(err, wire.ErrInvalidCommand) || errors.Is(err, wire.ErrFeatureUnavailable) {
		return nil, nil, fmt.Errorf("this server knows no backups: %w", err)
	}
	if err != nil {
		return nil, nil, err
	}
	cat, err := readCatalog(b)
	return cat, b, err
}

// lost reports whether partitions were deleted or purged between two catalogs, and forgets what it has of them.
func (r *copying) lost(was, now *metadata.Catalog) (lost bool) {
	for t, p := range was.Partitions() {
		if q, ok := now.Partition(t.Stream, t.ID, p.ID); !ok || q.Group() != p.Group() ||
			now.StreamByID(t.Stream).TopicByID(t.ID).Purged != t.Purged {
			lost = true
			delete(r.stored, p.Group())
		}
	}
	return lost
}

// gone reports whether a topic or a partition is not there.
func gone(err error) bool {
	return errors.Is(err, client.ErrNotFound) || errors.Is(err, wire.ErrPartitionNotFound) || errors.Is(err, wire.ErrResourceNotFound)
}

// partitions copies all partitions of a catalog. It goes on when some are gone, and tells of it at the end.
func (r *copying) partitions(ctx context.Context, cat *metadata.Catalog) ([]Partition, error) {
	all := make([]Partition, cat.PartitionCount())
	var missing error
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	next := 0
	for s := range cat.Streams() {
		for t := range s.Topics() {
			// Before the messages: what consumers have passed is then among them.
			lags, err := r.client.Lags(ctx, client.ID(s.ID), client.ID(t.ID))
			if err != nil {
				if gone(err) {
					missing = err
					continue
				}
				_ = g.Wait()
				return nil, fmt.Errorf("offsets of topic %s of stream %s: %w", t.Name, s.Name, err)
			}
			for _, mp := range t.Partitions {
				p := &all[next]
				next++
				*p = Partition{Stream: s.ID, Topic: t.ID, ID: mp.ID, Group: mp.Group()}
				g.Go(func() error {
					err := r.partition(ctx, p, lags)
					if err != nil {
						err = fmt.Errorf("partition %d of topic %s of stream %s: %w", p.ID, t.Name, s.Name, err)
					}
					if gone(err) {
						r.mu.Lock()
						missing = err
						r.mu.Unlock()
						return nil
					}
					return err
				})
			}
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return all[:next], missing
}

// partition copies what is committed in a partition now, but for the segments that the store has.
func (r *copying) partition(ctx context.Context, p *Partition, lags []wire.Lag) error {
	oldest, end, err := r.read(ctx, p, 0, 1)
	if err != nil {
		return err
	}
	p.First, p.Next = end, end
	if oldest.Count > 0 {
		p.First = wire.Batch(oldest.Records).BaseOffset()
	}
	oldest.Release()
	if p.First < end {
		kept, last, err := r.reuse(ctx, p)
		if err != nil {
			return err
		}
		for _, s := range kept {
			if err := r.messages(ctx, p, s.First); err != nil { // there are some if a segment before it was damaged
				return err
			}
			if at := p.copied(); s.First == at || s.First < at && at < s.Next && len(p.Segments) == 0 {
				p.Segments, p.Last = append(p.Segments, s), last
			}
		}
		if err := r.messages(ctx, p, end); err != nil {
			return err
		}
	}
	for _, l := range lags {
		switch {
		case l.PartitionID != p.ID:
		case len(p.Segments) == 0:
			p.First = max(p.First, l.End) // the end of an empty partition is told to consumers only
			p.Next = p.First
		case l.Next > p.First: // else it begins with the first message, with a stored offset or without
			p.Offsets = append(p.Offsets, wire.RestoredOffset{Kind: l.Kind, ID: l.ID, Offset: min(l.Next, p.Next) - 1, Name: l.Name})
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored[p.Group] = *p
	return nil
}

// reuse gives the segments that an earlier backup has, and the end of its last one, if that is still what the partition has there.
func (r *copying) reuse(ctx context.Context, p *Partition) (kept []Segment, end Mark, err error) {
	r.mu.Lock()
	stored := r.stored[p.Group]
	r.mu.Unlock()
	kept = stored.Segments
	for len(kept) > 0 && kept[0].Next <= p.First {
		kept = kept[1:]
	}
	if len(kept) == 0 || stored.Next > p.Next {
		return nil, end, nil
	}
	last, _, err := r.read(ctx, p, stored.Last.Offset, 1)
	if err != nil {
		return nil, end, err
	}
	defer last.Release()
	if last.Count == 0 || markOf(last.Records) != stored.Last {
		return nil, end, nil
	}
	if last := kept[len(kept)-1]; stored.Next < p.Next && last.Size < int64(r.full) {
		kept = kept[:len(kept)-1] // it is copied again, with what has come behind it
	}
	return kept, stored.Last, nil
}

// messages copies what is behind the segments of p, up to an offset.
func (r *copying) messages(ctx context.Context, p *Partition, end uint64) (err error) {
	var segment, spare bytes.Buffer
	// One segment is stored while the next one is read. Until it is, p.Segments and spare are not this goroutine's.
	var storing errgroup.Group
	defer func() { err = cmp.Or(err, storing.Wait()) }()
	first := p.copied()
	next := first
	store := func() error {
		if err := storing.Wait(); err != nil {
			return err
		}
		done, from, content := *p, first, segment.Bytes()
		done.Next, first = next, next
		storing.Go(func() (err error) {
			p.Segments, err = r.store(ctx, done, from, content)
			return err
		})
		segment.Reset()
		if r.Rate > 0 {
			return storing.Wait() // in no hurry: one buffer does
		}
		segment, spare = spare, segment
		return nil
	}
	for next < end {
		got, _, err := r.read(ctx, p, next, step)
		if err != nil {
			return err
		}
		if got.Count == 0 {
			break // it was purged, as the next catalog tells
		}
		for rest := got.Records; len(rest) > 0 && next < end; {
			var b wire.Batch
			if b, rest, err = wire.ParseBatch(rest); err != nil {
				return err
			}
			if b.BaseOffset() > next {
				// What was between is removed, and with it all that is older.
				if err := storing.Wait(); err != nil {
					return err
				}
				segment.Reset()
				p.Segments, p.First, first = nil, b.BaseOffset(), b.BaseOffset()
			}
			segment.Write(b)
			p.Last, next = markOf(b), b.LastOffset()+1
			if segment.Len() >= r.full {
				if err := store(); err != nil {
					return err
				}
			}
		}
		got.Release()
	}
	p.Next = next
	if segment.Len() == 0 {
		return nil
	}
	return store()
}

// store stores the messages of p from an offset to its end, and gives its segments with that one.
func (r *copying) store(ctx context.Context, p Partition, first uint64, content []byte) ([]Segment, error) {
	o, err := r.vault.put(ctx, path.Join(r.cluster, strconv.FormatUint(uint64(p.Group), 10), fmt.Sprintf("%020d-", first)), content)
	if err != nil {
		return p.Segments, err
	}
	r.copied.Add(o.Size)
	p.Segments = append(p.Segments, Segment{o, first, p.Next})
	r.mu.Lock()
	if r.stored[p.Group].Next <= p.Next { // else it fills a gap of what is stored
		r.stored[p.Group] = p
	}
	r.mu.Unlock()
	return p.Segments, r.note(ctx)
}

// read gives whole batches of a partition from an offset on, at least one if there is any, and the offset behind its last message.
func (r *copying) read(ctx context.Context, p *Partition, from uint64, most uint32) (got *client.Polled, end uint64, err error) {
	got, err = r.client.ExportMessages(ctx, wire.ExportMessages{StreamID: p.Stream, TopicID: p.Topic, PartitionID: p.ID, Offset: from,
		MaxBytes: most})
	if err != nil {
		return nil, 0, err
	}
	if end = got.CurrentOffset; got.Count > 0 || end > 0 {
		end++
	}
	return got, end, r.pace.wait(ctx, len(got.Records))
}

// finish stores what ties all together.
func (r *copying) finish(ctx context.Context) error {
	m := r.manifest
	m.Copied = r.copied.Add(m.Catalog.Size)
	m.Bytes = m.Catalog.Size
	for _, p := range m.Partitions {
		m.Messages += p.Next - p.First
		for _, s := range p.Segments {
			m.Bytes += s.Size
		}
	}
	m.Ended = time.Now().UTC().Truncate(time.Millisecond)
	b, err := m.encode()
	if err != nil {
		return err
	}
	return r.vault.Store.Put(ctx, path.Join(manifests, m.ID+extension), b)
}
