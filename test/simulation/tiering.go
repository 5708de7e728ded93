package simulation

import (
	"bytes"
	"context"
	"crypto/md5"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	// deleteDelay is tiered.delete_delay: the collector runs several rounds during the steps.
	deleteDelay = 3 * time.Second
	// tieredSegmentAge is segment.ms of tiered topics.
	tieredSegmentAge = 1500 * time.Millisecond
)

// bucket is the object store of a run, with a record of the cluster's uploads.
type bucket struct {
	*simstore.Store

	latency   time.Duration
	vanishing atomic.Int32 // faults that make new objects disappear
	cloned    atomic.Bool  // a copy of the cluster may have left its claim
	links     sync.Map     // a *simstore.Link for each *node
	lastCut   atomic.Pointer[storeCut]

	objectLoss atomic.Pointer[step] // see loseOffloadedObject

	mu        sync.Mutex // not held while waiting
	prefix    string     // of the cluster
	uploads   map[string]*upload
	faults    []*func(*simstore.Faults)
	disabling map[string]int // by topic: the requests to turn tiering off that may be in effect
}

// upload is an object that the cluster has tried to write.
type upload struct {
	tier.Name

	partition model.Partition
	segment   []byte // the content without the footer
	at        model.Time
	attempts  int
	readBack  bool
	withheld  bool // a fault has taken it, and will put it back
}

func newBucket(plan Plan) *bucket {
	b := &bucket{
		Store: simstore.NewSeeded(plan.Seed), latency: plan.Tiering.Latency.duration(),
		uploads: map[string]*upload{}, disabling: map[string]int{},
	}
	b.applyFaults()
	return b
}

// addFault changes the store's behavior until remove is called. Faults may overlap.
func (b *bucket) addFault(change func(*simstore.Faults)) (remove func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = append(b.faults, &change)
	b.applyFaults()
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.faults = without(b.faults, &change)
		b.applyFaults()
	}
}

func (b *bucket) applyFaults() {
	faults := simstore.Faults{Latency: b.latency}
	for _, change := range b.faults {
		(*change)(&faults)
	}
	b.SetFaults(faults)
}

// nameOf returns the name in the store of one of the cluster's objects.
func (b *bucket) nameOf(name tier.Name) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.prefix + name.String()
}

// objects returns the segment objects below the cluster's prefix.
func (b *bucket) objects() (names []tier.Name) {
	for _, full := range b.Names(tier.DataPrefix) {
		if _, name, ok := splitObjectName(full); ok && b.nameOf(name) == full {
			names = append(names, name)
		}
	}
	return names
}

// holds reports whether an object is in the store, or will be put back.
func (b *bucket) holds(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Content(name) != nil || b.uploads[name] != nil && b.uploads[name].withheld
}

func splitObjectName(full string) (prefix string, name tier.Name, ok bool) {
	cluster, relative, _ := strings.Cut(full, "/")
	name, ok = tier.ParseName(relative)
	return cluster + "/", name, ok
}

// storeClient is a process's access to the bucket. A request that is under way when the process dies may still take effect.
type storeClient struct {
	*bucket

	p *process
}

// objectStore returns nil in a plan without tiering.
func (p *process) objectStore() objstore.Store {
	if p.node.w.bucket == nil {
		return nil
	}
	return p.node.w.bucket.linkOf(p.node).To(storeClient{p.node.w.bucket, p})
}

func (c storeClient) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	data, err := io.ReadAll(io.NewSectionReader(content, 0, size))
	if err != nil || c.p.Dead() {
		return syscall.ECONNRESET
	}
	if n := c.p.node; n.index < maxNodes && md5.Sum(data) == sum && n.recordUpload(name, data) {
		defer n.w.fireTriggers(n, vfs.Op{Name: string(Objects)})
	}
	return c.Store.Put(ctx, name, bytes.NewReader(data), size, sum)
}

// Open loses an object, if a fault asks for that, at the one moment when that certainly must do no harm: when its first upload has been
// read back.
func (c storeClient) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	body, err := c.Store.Open(ctx, name, offset, length)
	c.mu.Lock()
	defer c.mu.Unlock()
	if u := c.uploads[name]; u != nil && !u.readBack && err == nil {
		if u.readBack = true; u.attempts == 1 && c.vanishing.Load() > 0 {
			c.p.node.w.log("store", "loses %v for good", u.Name)
			c.Lose(name)
		}
	}
	return body, err
}

func (c storeClient) Delete(ctx context.Context, names []string) error {
	if c.p.Dead() {
		return syscall.ECONNRESET
	}
	if strings.Contains(names[0], tier.DataPrefix) {
		c.p.node.w.debug(c.p.node.name, "deletes %v", names)
	}
	return c.Store.Delete(ctx, names)
}

// recordUpload checks that the cluster never uploads two histories. It returns false for anything but a segment of the plan's topics.
func (n *node) recordUpload(full string, object []byte) bool {
	w, b := n.w, n.w.bucket
	prefix, name, ok := splitObjectName(full)
	p, held := n.partitionOf(name.Group)
	for _, other := range w.members() { // the node may upload for another
		if ok && !held {
			p, held = other.partitionOf(name.Group)
		}
	}
	if !ok || !held {
		return false
	}
	footer, err := tier.ReadFooter(bytes.NewReader(object), int64(len(object)))
	if err != nil {
		w.fail(model.Objects, "%s uploads %v with an invalid footer: %v", n.name, name, err)
		return false
	}
	if footer.Flags&tier.FlagPlaceholder != 0 && b.objectLoss.Load() != nil {
		return false
	}
	last := footer.Blocks[len(footer.Blocks)-1]
	u := &upload{Name: name, partition: p, segment: object[:last.Pos+last.Size], at: w.now()}
	w.debug(n.name, "uploads %v of %v", name, p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.prefix == "" {
		b.prefix = prefix
	}
	for _, earlier := range b.uploads {
		overlaps := earlier.Group == u.Group && earlier.Generation == u.Generation && earlier.Base < u.Next && u.Base < earlier.Next
		if overlaps && !bytes.Equal(earlier.segment, u.segment) && !w.history.MayHaveLostFlushed(p, earlier.at) {
			w.fail(model.Objects, "%v: %s uploads %v, but other records were uploaded as %v at %v", p, n.name, name, earlier.Name, earlier.at)
		}
	}
	if b.uploads[full] == nil {
		b.uploads[full] = u
	}
	if b.uploads[full].attempts++; b.disabling[p.Topic] > 0 {
		w.history.Trim(p, u.Next)
	}
	return true
}

func (n *node) partitionOf(id group.ID) (model.Partition, bool) {
	for dir, p := range n.replicaDirs() {
		if groupOf(dir) == id {
			return p, true
		}
	}
	return model.Partition{}, false
}
