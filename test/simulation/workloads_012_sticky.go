package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// stickyClient routes as Iggy 0.10's Go SDK does, but with shorter pauses: it has a link to each node, and keeps a route until a request
// on it fails or a reply names a higher metadata position. While it has no link to the node of a route, it only waits.
type stickyClient struct {
	*session012
	id  uint64             // of the session
	end context.CancelFunc // is called when the session has ended

	state    sync.Mutex
	position uint64
	links    map[uint8]*link012 // by replica id
}

// stickyRoute is the cached route of a partition.
type stickyRoute struct {
	incarnation, position uint64
	view                  uint32
	replica               uint8
	stale                 bool
	minView               uint32 // rises when a node refuses a request
}

// useStickyRoutes sends to all partitions of a topic concurrently, in one session after the other.
func useStickyRoutes(a *actor) {
	for turn := a.rng.IntN(maxNodes); sleep(a.ctx, 200*time.Millisecond); turn++ {
		members := a.members()
		session := &session012{client: wire.NewID(), secret: [32]byte{4}, sdk: "go-sdk"}
		first, err := session.login(a.ctx, members[turn%len(members)])
		if err != nil {
			continue
		}
		ctx, end := context.WithCancel(a.ctx)
		c := &stickyClient{session012: session, id: first.session, end: end, position: first.session, links: map[uint8]*link012{}}
		for index := range maxNodes {
			a.helpers.Go(func() { c.keepLink(ctx, a, nodeName(index)) })
		}
		for id := range a.topic.partitions.Load() {
			p := a.topic.partition(id)
			a.fork(p.String(), func(a *actor) {
				route := stickyRoute{stale: true}
				for a.pause(time.Second) && ctx.Err() == nil {
					c.send(ctx, a, p, &route)
				}
			})
		}
		a.helpers.Wait()
		end()
		_ = first.conn.Close() // until now, it has kept the session from being abandoned
	}
}

// keepLink binds a link to a node whenever it can, and sends heartbeats on it.
func (c *stickyClient) keepLink(ctx context.Context, a *actor, name string) {
	for sleep(ctx, 500*time.Millisecond) {
		n := a.member(name)
		if n == nil {
			continue
		}
		conn, err := dial012(ctx, n)
		if err != nil {
			continue
		}
		l := &link012{session012: c.session012, conn: conn, node: n, session: c.id, lost: make(chan struct{})}
		go l.receive()
		c.useLink(ctx, l)
		_ = conn.Close()
		<-l.lost
	}
}

func (c *stickyClient) useLink(ctx context.Context, l *link012) {
	bind := binary.LittleEndian.AppendUint64(wire.AppendU128(c.versionBlock(), c.client), c.id)
	bind = append(binary.LittleEndian.AppendUint64(bind, c.known()), c.secret[:]...)
	_, err := c.read(ctx, l, codeBindSession, c.known(), bind)
	if errors.Is(err, wire.ErrUnauthenticated) {
		c.end()
	}
	if err != nil {
		return
	}
	roster, _ := c.read(ctx, l, wire.CodeGetClusterMetadata, c.known(), nil)
	entry := bytes.Index(roster, append(binary.LittleEndian.AppendUint32(nil, uint32(len(l.node.name))), l.node.name...))
	if entry < 1 {
		return
	}
	replica := roster[entry-1]
	c.setLink(replica, l)
	defer c.setLink(replica, nil)
	for {
		select {
		case <-time.After(5 * time.Second):
			_, _ = c.read(ctx, l, wire.CodePing, c.known(), nil) // a heartbeat may fail
		case <-l.lost:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (c *stickyClient) setLink(replica uint8, l *link012) {
	c.state.Lock()
	defer c.state.Unlock()
	c.links[replica] = l
}

func (c *stickyClient) currentLinks() map[uint8]*link012 {
	c.state.Lock()
	defer c.state.Unlock()
	return maps.Clone(c.links)
}

func (c *stickyClient) known() uint64 {
	c.state.Lock()
	defer c.state.Unlock()
	return c.position
}

// read makes a request of the SDK's own, whose reply can raise the metadata position.
func (c *stickyClient) read(ctx context.Context, l *link012, code wire.Code, position uint64, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	reply, err := l.exchange(ctx, c.newRequest(code), context012{position: position}, body)
	if err != nil {
		return nil, err
	}
	if reply.header.Operation != wire.OpNonReplicated {
		c.state.Lock()
		c.position = max(c.position, reply.header.Commit)
		c.state.Unlock()
	}
	if reply.header.Status == wire.ErrUnauthenticated {
		_ = l.conn.Close() // the next bind decides whether the session has ended
	}
	return reply.result()
}

// refresh reports whether a route is valid, after it has asked each node if necessary.
func (c *stickyClient) refresh(ctx context.Context, p model.Partition, route *stickyRoute) bool {
	if !route.stale && route.position >= c.known() {
		return true
	}
	le := binary.LittleEndian
	links := c.currentLinks()
	for _, replica := range slices.Sorted(maps.Keys(links)) {
		if links[replica] == nil {
			continue
		}
		b, err := c.read(ctx, links[replica], codeGetPartitionRoute, max(c.known(), route.position), routeQuery(stream, p.Topic, p.ID))
		if err != nil {
			continue
		}
		found := stickyRoute{incarnation: le.Uint64(b), position: le.Uint64(b[8:]), view: le.Uint32(b[16:]), replica: b[24]}
		supersedes := found.view > route.view || found.view == route.view && found.replica == route.replica
		if found.position >= c.known() && (found.incarnation != route.incarnation || supersedes && found.view >= route.minView) {
			*route = found
			return true
		}
	}
	return false
}

// send repeats a send until its outcome is certain or the time is up. Only the server can end a wait for a lost node.
func (c *stickyClient) send(ctx context.Context, a *actor, p model.Partition, route *stickyRoute) {
	s := a.newSend(p, a.steady.Load() && len(a.reachable()) >= len(a.members())-1)
	body := a.sendBody(s)
	header := c.newRequest(wire.CodeSendMessages)
	outcome := model.Refused
	var at context012 // of the first attempt
	for deadline := a.now() + patience; a.now() < deadline && ctx.Err() == nil; sleep(ctx, 100*time.Millisecond) {
		if !c.refresh(ctx, p, route) {
			continue
		}
		l := c.currentLinks()[route.replica]
		if l == nil {
			continue
		}
		if at.incarnation == 0 {
			at = context012{incarnation: route.incarnation, position: route.position}
		}
		reply, err := l.exchange(ctx, header, at, body)
		var confirmed []byte
		if err == nil {
			confirmed, err = reply.result()
		}
		if err == nil {
			a.finish(s, a.confirmation(confirmed), nil)
			return
		}
		a.debug(a.name, "send: %v", err)
		route.stale = true
		code, refused := errors.AsType[wire.ErrorCode](err)
		switch {
		case !refused, code == wire.ErrTransientNotCommitted:
			outcome = model.Unknown
		case code == errNotPrimary:
			route.minView = route.view + 1
		case code != wire.ErrTransientNotAccepted:
			deadline = 0
		}
	}
	a.history.Finish(s, outcome, 0)
}
