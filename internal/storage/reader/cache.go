package reader

import "sync"

// Cache saves work that consumers would repeat: they poll a batch in slices, and several of them poll the same batch. It holds converted
// batches, decoded kept records and outlines. One Cache serves all Readers of a node.
//
// Values are immutable and left to the garbage collector, so a result may refer to one after its eviction. No value ever becomes stale:
// see cacheKey.
type Cache struct {
	convert  func(packed []byte) ([]byte, error)
	decoded  fifo[[]byte]
	outlines fifo[*outline]
}

// NewCache returns a cache that holds up to limit bytes of decoded records with their index, or a single larger record. convert returns the
// Iggy batch of a decrypted packed record, in newly allocated memory.
func NewCache(limit int64, convert func(packed []byte) ([]byte, error)) *Cache {
	return &Cache{convert: convert, decoded: fifo[[]byte]{limit: limit}, outlines: fifo[*outline]{limit: outlinesLimit}}
}

// Bytes returns the size of the decoded records and their index.
func (c *Cache) Bytes() int64 {
	c.decoded.mu.Lock()
	defer c.decoded.mu.Unlock()
	return c.decoded.bytes
}

// The accessors accept a nil Cache, which holds nothing.

func (c *Cache) getDecoded(key cacheKey) []byte {
	if c == nil {
		return nil
	}
	return c.decoded.get(key)
}

func (c *Cache) putDecoded(key cacheKey, b []byte) {
	if c != nil {
		c.decoded.put(key, b, int64(cap(b))+indexBytes)
	}
}

func (c *Cache) getOutline(key cacheKey) *outline {
	if c == nil {
		return nil
	}
	return c.outlines.get(key)
}

func (c *Cache) putOutline(key cacheKey, o *outline) {
	if c != nil {
		c.outlines.put(key, o, o.size())
	}
}

// cacheKey identifies the content of a record. id is the chain value after a batch, which covers its bytes, or the Raft index of a kept
// record, which is committed. The two do not collide in practice, because a chain value is a 64-bit hash.
type cacheKey struct{ group, id uint64 }

// indexBytes is what a decoded record costs in a fifo's maps and queue, including their spare capacity. It can exceed the size of a batch
// with one record.
const indexBytes = 256

// fifo is a map of bounded size that evicts its oldest values. Consumers move forward, so recency of use would predict no better.
type fifo[V any] struct {
	limit int64

	mu sync.Mutex
	// Values are added to newer and evicted from older. A single map with both would keep growing, because of its deleted slots.
	older, newer map[cacheKey]V
	queue        []queued // oldest first
	bytes        int64
}

type queued struct {
	key  cacheKey
	size int64
}

func (c *fifo[V]) get(key cacheKey) V {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, _ := c.find(key)
	return value
}

// find requires c.mu.
func (c *fifo[V]) find(key cacheKey) (V, bool) {
	value, ok := c.newer[key]
	if !ok {
		value, ok = c.older[key]
	}
	return value, ok
}

// put keeps the newest value even if it exceeds the limit: otherwise each slice of a large batch would decode all of it.
func (c *fifo[V]) put(key cacheKey, value V, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.find(key); ok {
		return // a concurrent read was faster
	}
	if c.newer == nil {
		c.newer = map[cacheKey]V{}
	}
	c.newer[key] = value
	c.queue = append(c.queue, queued{key, size})
	c.bytes += size
	for c.bytes > c.limit && len(c.queue) > 1 {
		if len(c.older) == 0 {
			c.older = c.newer
			c.newer = nil
		}
		delete(c.older, c.queue[0].key)
		c.bytes -= c.queue[0].size
		c.queue = c.queue[1:]
	}
}
