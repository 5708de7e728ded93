// Package task owns goroutines: those of a service, and those of one concurrent step.
package task

import (
	"context"
	"sync"
)

// Group is a sync.WaitGroup whose Go method may race with its shutdown.
type Group struct {
	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.RWMutex // orders Go and Close
	wg     sync.WaitGroup
}

// NewGroup returns an open group.
func NewGroup() *Group {
	g := new(Group)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Context ends with Close.
func (g *Group) Context() context.Context { return g.ctx }

// Go runs f on a goroutine that Close waits for. It returns false if the group is closed.
func (g *Group) Go(f func()) bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.ctx.Err() != nil {
		return false
	}
	g.wg.Go(f)
	return true
}

// Run is Go for a function that ends with the group's context.
func (g *Group) Run(f func(context.Context)) { g.Go(func() { f(g.ctx) }) }

// Close cancels the context and waits for the goroutines.
func (g *Group) Close() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.wg.Wait()
}

// Map calls f for all items concurrently, and returns the results in their order.
func Map[In, Out any](items []In, f func(In) Out) []Out {
	results := make([]Out, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { results[i] = f(item) })
	}
	wg.Wait()
	return results
}
