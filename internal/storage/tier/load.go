package tier

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"
)

// hedgeAfter is how long a request may be without a response before it is repeated in parallel.
const hedgeAfter = time.Second

// load completes the entries, which are adjacent parts of an object. A part that fails or is corrupt is requested once more.
func (c *Cache) load(entries []*entry) {
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(c.cfg.Timeout, func() { cancel(errTimeout) })
	defer watchdog.Stop()
	progressed := func() { watchdog.Reset(c.cfg.Timeout) }

	for retried := false; len(entries) > 0; {
		n, err := c.readParts(ctx, entries, progressed)
		entries, retried = entries[n:], retried && n == 0
		switch {
		case err == nil:
		case !retried && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist):
			retried = true
		case errors.Is(err, ErrCorrupt): // the other parts may be intact
			c.fail(entries[:1], err)
			entries, retried = entries[1:], false
		default:
			c.fail(entries, cmp.Or(context.Cause(ctx), err))
			return
		}
	}
}

// readParts makes one request, and completes each entry as its bytes arrive. It returns how many it has completed.
func (c *Cache) readParts(ctx context.Context, entries []*entry, progressed func()) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first, last := entries[0], entries[len(entries)-1]
	body, err := c.openHedged(ctx, first.name.String(), first.Pos, last.Pos+last.Size-first.Pos)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	for i, e := range entries {
		data := make([]byte, e.Size)
		for chunk := range slices.Chunk(data, blockSize) {
			if _, err := io.ReadFull(body, chunk); err != nil {
				return i, err
			}
			progressed()
		}
		var result content
		if e.isFooter() {
			if result.footer, err = e.object.parseFooter(data); err == nil {
				result.layout = result.footer.Blocks
			}
		} else {
			result.block, err = newBlockSource(e.name, e.Block, data)
		}
		if err != nil {
			return i, err
		}
		c.complete(e, result)
	}
	return len(entries), nil
}

// openHedged is Store.Open, with a second request if the first is slow. The loser ends with ctx, which the caller must cancel.
func (c *Cache) openHedged(ctx context.Context, name string, pos, size int64) (io.ReadCloser, error) {
	type response struct {
		body io.ReadCloser
		err  error
	}
	winner := make(chan response)
	request := func() {
		body, err := c.cfg.Store.Open(ctx, name, pos, size)
		select {
		case winner <- response{body, err}:
		case <-ctx.Done():
			if err == nil {
				_ = body.Close() // nothing was read
			}
		}
	}
	c.wg.Go(request)
	hedge := time.NewTimer(hedgeAfter)
	defer hedge.Stop()
	for {
		select {
		case r := <-winner:
			return r.body, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-hedge.C:
			if c.tryBeginRequest() {
				c.wg.Go(func() {
					defer c.endRequest()
					request()
				})
			}
		}
	}
}

func (c *Cache) fail(entries []*entry, cause error) {
	name := entries[0].name
	err := &LoadError{name, truncationAsCorruption(cause)}
	args := []any{
		"store", c.cfg.Store.String(), "object", name.String(), "first_offset", name.Base, "last_offset", name.Next - 1, "error", cause,
	}
	if err.Lost() {
		c.cfg.Lost(name)
		c.errorLog.Log(c.cfg.Logger.Error, "tiered object is missing or corrupt: restore it, or see `whippet tier verify --help`", args...)
	} else if c.ctx.Err() == nil {
		c.errorLog.Log(c.cfg.Logger.Warn, "cannot read from the object store", args...)
	}
	for _, e := range entries {
		c.complete(e, content{err: err})
	}
}
