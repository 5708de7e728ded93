package client

import (
	"context"
	"slices"
	"time"
)

const (
	// maxAdvisers is how many nodes are asked for a second opinion: more than may fail in a group of five.
	maxAdvisers = 3
	// lookupIdleTimeout closes unused lookup links early, since each occupies an entry of the cluster's session table.
	lookupIdleTimeout = 30 * time.Second
)

// advisers returns responsive lookup links to nodes other than the named one, and has missing ones opened. While there is none, it waits
// up to hedgeAfter for those that are being opened.
func (r *router) advisers(ctx context.Context, except string) []*link {
	ctx, cancel := context.WithTimeout(ctx, hedgeAfter)
	defer cancel()
	for {
		var links []*link
		opening := 0
		for _, n := range r.topology.rotated() {
			if n.name == except || len(links)+opening == maxAdvisers {
				continue
			}
			s := n.slots[classLookup]
			switch l, _, fault := s.current(0); {
			case l != nil && !l.unresponsive():
				links = append(links, l)
			case l == nil && fault == nil && !s.down():
				opening++
			}
		}
		if len(links) > 0 || opening == 0 || sleep(ctx, advisersPause) != nil {
			return links
		}
	}
}

// advisersPause is the time between two checks of the lookup links that are being opened.
const advisersPause = 5 * time.Millisecond

// responsiveLinks returns data links that are open anyway, to at most maxAdvisers nodes.
func (r *router) responsiveLinks() (links []*link) {
	user := int(r.c.session.credsNow.Load())
	for _, n := range r.topology.rotated() {
		for _, k := range [...]class{classRead, classWrite} {
			if l := n.slots[k].peek(); l != nil && l.wanted == user && !l.stalled() && len(links) < maxAdvisers {
				links = append(links, l)
				break
			}
		}
	}
	return links
}

// readMetadata does a read that every node answers from its metadata without waiting, on a node that has applied a position.
//
// The session is asked first, and only its errors count. While it is absent, silent or behind, other nodes are asked too. Those must
// also have applied what the session has seen.
func (r *router) readMetadata(ctx context.Context, req call, position uint64) (readReply, error) {
	c := r.c
	if !r.on.Load() {
		return c.readAt(ctx, req, position)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		readReply
		err error
	}
	first := make(chan answer, 1)
	offer := func(got readReply, err error) {
		select {
		case first <- answer{got, err}:
		default:
		}
	}
	if !c.run(func() { offer(c.readAt(ctx, req, position)) }) {
		return readReply{}, readError(req.code, ErrClosed, nil)
	}
	askPeer := func(l *link) {
		got, err := l.roundTrip(ctx, req)
		if err != nil || got.reply.Commit < max(position, c.session.watermark.Load()) {
			return
		}
		if payload, err := got.reply.Payload(got.body); err == nil {
			offer(readReply{payload: payload, position: got.reply.Commit}, nil)
		}
	}
	hedge := time.NewTimer(hedgeAfter)
	defer hedge.Stop()
	if l := r.coordinator(); l == nil || l.stalled() {
		hedge.Reset(0)
	}
	for round := 0; ; round++ {
		select {
		case a := <-first: // the session's read ends with ctx
			return a.readReply, a.err
		case <-hedge.C:
		}
		links := r.responsiveLinks()
		if round > 0 || len(links) == 0 {
			links = slices.Concat(links, r.advisers(ctx, ""))
		}
		for _, l := range links {
			c.run(func() { askPeer(l) })
		}
		hedge.Reset(hedgeAfter)
	}
}

// readAt does a read over the session, and repeats it until the session's node has applied a metadata position.
func (c *Client) readAt(ctx context.Context, req call, position uint64) (readReply, error) {
	for behind := 0; ; behind++ {
		got, err := c.readCall(ctx, req, needSession)
		if err != nil || got.position >= position {
			return got, err
		}
		if behind > 0 {
			c.session.suspect(c.router.coordinator())
		}
		if err := sleep(ctx, resendPause); err != nil {
			return readReply{}, readError(req.code, err, errBehind)
		}
	}
}
