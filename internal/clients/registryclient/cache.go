package registryclient

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// Limits of the cache. The least recently used entry is evicted.
const (
	maxCachedSchemas = 1000
	maxCachedBytes   = 8 << 20 // of source text
)

const (
	// schemaLifetime is finite because a registry that was reset assigns its ids again.
	schemaLifetime = 10 * time.Minute
	// failureLifetime is how long a schema that failed, or an unavailable registry, is not asked for again.
	failureLifetime = 15 * time.Second
)

type cache struct {
	mu      sync.Mutex
	entries map[kafkarecord.SchemaID]*entry
	loading map[kafkarecord.SchemaID]chan struct{} // closed when the lookup ends
	bytes   int
	uses    uint64
	outage  entry // the last failure of the registry as a whole
}

// entry is the result of a lookup.
type entry struct {
	schema  recordview.Schema
	err     error
	bytes   int
	expires time.Time
	lastUse uint64
}

// Schema implements [recordview.Schemas]. Concurrent calls for one id share a lookup.
func (r *Client) Schema(ctx context.Context, id kafkarecord.SchemaID) (recordview.Schema, error) {
	for {
		cached, loaded, mine := r.cache.begin(ctx, id)
		switch {
		case loaded == nil:
			return cached.schema, cached.err
		case mine:
			e := r.load(ctx, id)
			e = r.cache.finish(id, e, ctx.Err() != nil && e.err != nil)
			return e.schema, e.err
		}
		select {
		case <-loaded:
		case <-ctx.Done():
		}
	}
}

// begin returns a result, or else the channel of a lookup. If mine is set, the caller must do that lookup and call finish.
func (c *cache) begin(ctx context.Context, id kafkarecord.SchemaID) (cached entry, loaded chan struct{}, mine bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, e := time.Now(), c.entries[id]
	down := now.Before(c.outage.expires)
	switch {
	case e != nil && (now.Before(e.expires) || e.err == nil && (down || ctx.Err() != nil)): // an old schema is better than none
		c.uses++
		e.lastUse = c.uses
		return *e, nil, false
	case down:
		return c.outage, nil, false
	case ctx.Err() != nil:
		return entry{err: context.Cause(ctx)}, nil, false
	case c.loading[id] != nil:
		return entry{}, c.loading[id], false
	}
	if c.loading == nil {
		c.loading, c.entries = map[kafkarecord.SchemaID]chan struct{}{}, map[kafkarecord.SchemaID]*entry{}
	}
	c.loading[id] = make(chan struct{})
	return entry{}, c.loading[id], true
}

// finish stores the result of a lookup unless its caller abandoned it, and returns the result to use.
func (c *cache) finish(id kafkarecord.SchemaID, e entry, abandoned bool) entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.loading[id])
	delete(c.loading, id)
	if abandoned {
		return e
	}
	if e.expires = time.Now().Add(schemaLifetime); e.err != nil {
		e.expires = time.Now().Add(failureLifetime)
	}
	if _, unavailable := errors.AsType[unavailableError](e.err); unavailable {
		if c.outage = e; c.entries[id] != nil && c.entries[id].err == nil {
			return *c.entries[id]
		}
		return e
	}
	c.remove(id)
	for len(c.entries) > 0 && (len(c.entries) >= maxCachedSchemas || c.bytes+e.bytes > maxCachedBytes) {
		c.remove(c.leastRecentlyUsed())
	}
	c.uses++
	e.lastUse = c.uses
	c.entries[id], c.bytes = &e, c.bytes+e.bytes
	return e
}

func (c *cache) remove(id kafkarecord.SchemaID) {
	if e := c.entries[id]; e != nil {
		c.bytes -= e.bytes
		delete(c.entries, id)
	}
}

func (c *cache) leastRecentlyUsed() (oldest kafkarecord.SchemaID) {
	lastUse := c.uses
	for id, e := range c.entries {
		if e.lastUse <= lastUse {
			oldest, lastUse = id, e.lastUse
		}
	}
	return oldest
}
