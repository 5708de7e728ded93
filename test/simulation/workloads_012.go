package simulation

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// useProtocol012 is a client of one of the two kinds whose routes the nodes treat specially.
func useProtocol012(a *actor) {
	if a.plan.Cluster.Forwarded || a.plan.Cluster.Nodes == 1 || oneIn(a.rng, 2) {
		useOneLink(a)
		return
	}
	a.saw("sticky routes")
	useStickyRoutes(a)
}

// useOneLink sends to and polls all partitions of a topic concurrently, over one connection to a node that forwards.
func useOneLink(a *actor) {
	session := &session012{client: wire.NewID(), secret: [32]byte{1}}
	var current atomic.Pointer[link012]
	defer a.helpers.Wait()
	for id := range a.topic.partitions.Load() {
		p := a.topic.partition(id)
		a.fork(p.String(), func(a *actor) {
			for a.pause(time.Second) {
				a.send012(&current, p)
			}
		})
		a.fork(p.String()+" reader", func(a *actor) {
			for from := uint64(0); a.pause(time.Second); {
				if l := current.Load(); l != nil {
					from = a.poll012(l, p, from)
				}
			}
		})
	}
	for turn := a.rng.IntN(maxNodes); sleep(a.ctx, 50*time.Millisecond); turn++ {
		members := a.members()
		l, err := session.login(a.ctx, members[turn%len(members)])
		if err != nil {
			a.debug(a.name, "log in: %v", err)
			continue
		}
		current.Store(l)
		a.helpers.Go(l.receive)
		select {
		case <-l.lost:
		case <-a.ctx.Done():
			_ = l.conn.Close()
		}
		current.Store(nil)
	}
}

// send012 sends a message. If a full session table has evicted the session before that, it uses the next one, as Iggy's clients do.
func (a *actor) send012(current *atomic.Pointer[link012], p model.Partition) {
	first := current.Load()
	if first == nil {
		return
	}
	s := a.newSend(p, a.steady.Load() && first.node.reachable() && len(a.reachable()) >= len(a.members())-1)
	body := a.sendBody(s)
	if a.sendInSession(current, first, s, body) {
		return
	}
	tableMayFill := a.plan.Scale >= scale.SmallTables
	for deadline := a.now() + patience; tableMayFill && a.now() < deadline && sleep(a.ctx, 100*time.Millisecond); {
		l := current.Load()
		if l != nil && l != first && a.sendInSession(current, l, s, body) {
			return
		}
	}
	a.history.Finish(s, model.Refused, 0)
}

func (a *actor) sendBody(s *model.Send) []byte {
	m := a.message(s)
	batch, _ := wire.BuildBatch(nil, []wire.Message{{ID: m.ID, Payload: m.Payload, Headers: m.Headers}}) // it is within all limits
	return (&wire.SendMessages{
		Stream: wire.Name(stream), Topic: wire.Name(s.Partition.Topic), Partitioning: wire.PartitionID(s.Partition.ID), Batch: batch,
	}).Append(nil)
}

// sendInSession repeats a send, with the same request number and in the session of first, until its outcome is certain or the time is up.
// It returns false, and records no outcome, if the session has ended before the send could be executed.
func (a *actor) sendInSession(current *atomic.Pointer[link012], first *link012, s *model.Send, body []byte) (finished bool) {
	incarnation, err := first.incarnation(a.ctx, stream, s.Partition.Topic, s.Partition.ID)
	if errors.Is(err, wire.ErrUnauthenticated) {
		return false
	}
	if err != nil {
		a.debug(a.name, "look up: %v", err)
		a.history.Finish(s, model.Refused, 0)
		return true
	}
	header, outcome := first.newRequest(wire.CodeSendMessages), model.Refused
	for deadline := a.now() + patience; a.now() < deadline; a.saw("send repeated") {
		if l := current.Load(); l != nil && l.session == first.session {
			reply, err := l.do(a.ctx, header, incarnation, body)
			if err == nil {
				a.finish(s, a.confirmation(reply), nil)
				return true
			}
			a.debug(a.name, "send: %v", err)
			if outcome == model.Refused && errors.Is(err, wire.ErrUnauthenticated) {
				return false
			}
			if code, refused := errors.AsType[wire.ErrorCode](err); !refused || code == wire.ErrTransientNotCommitted {
				outcome = model.Unknown
			} else if code != wire.ErrTransientNotAccepted && code != errNotPrimary {
				break
			}
		}
		if !sleep(a.ctx, 200*time.Millisecond) {
			break
		}
	}
	a.history.Finish(s, outcome, 0)
	return true
}

// confirmation decodes the reply to a successful send. The reply to a duplicate may have no offset.
func (a *actor) confirmation(reply []byte) client.Confirmation {
	var confirmed wire.SendConfirmations
	if len(reply) > 0 && confirmed.Decode(reply) != nil {
		a.fail(model.OneHistory, "%s: the reply to a send is malformed: %x", a.name, reply)
	}
	if len(confirmed.Confirmations) == 0 {
		return client.Confirmation{}
	}
	return client.Confirmation{Known: true, Offset: confirmed.Confirmations[0].BaseOffset}
}

// poll012 returns the offset for the next poll.
func (a *actor) poll012(l *link012, p model.Partition, from uint64) uint64 {
	began := a.now()
	incarnation, err := l.incarnation(a.ctx, stream, p.Topic, p.ID)
	var reply []byte
	if err == nil {
		reply, err = l.do(a.ctx, l.newRequest(wire.CodePollMessages), incarnation, pollBody(p.Topic, p.ID, from, 100))
	}
	if err != nil {
		a.debug(a.name, "poll: %v", err)
		return from
	}
	var polled client.Polled
	const prefix = wire.PollReplyPrefix
	if len(reply) < prefix+pollContextSize || polled.Decode(slices.Delete(reply, prefix, prefix+pollContextSize)) != nil {
		a.fail(model.OneHistory, "%s: the reply to a poll of %v is malformed", a.name, p)
		return from
	}
	r := a.newRead(a.name, p, from, began, &polled)
	a.history.Read(r)
	from, _ = next(r)
	return from
}

// misbehave sends requests that are refused or too large, and polls without ever reading the replies. That must cost other clients nothing,
// and leave no memory behind.
func misbehave(a *actor) {
	for a.pause(3 * time.Second) {
		session := &session012{client: wire.NewID(), secret: [32]byte{2}}
		n := pick(a.rng, a.members()...)
		l, err := session.login(a.ctx, n)
		if err != nil {
			continue
		}
		socketOf(l.conn).LimitWindow(4 << 10)
		incarnation := uint64(0)
		_, _ = l.conn.Write(l.frame(l.newRequest(codeGetPartitionRoute), 0, routeQuery(stream, a.topic.name, 0)))
		_ = l.conn.SetReadDeadline(time.Now().Add(patience))
		if route, err := l.read(); err == nil && len(route.body) >= 8 {
			incarnation = binary.LittleEndian.Uint64(route.body)
			a.succeeded()
		}
		var polls []func()
		for range 1 + a.rng.IntN(20) {
			frame := l.frame(l.newRequest(wire.CodePollMessages), incarnation, pollBody(a.topic.name, 0, 0, 1000))
			if oneIn(a.rng, 2) {
				frame = l.frame(l.newRequest(wire.CodeSendMessages), incarnation, make([]byte, a.rng.IntN(200<<10)))
			} else {
				polls = append(polls, a.leaveUnread(n, 16<<20))
			}
			if oneIn(a.rng, 10) { // announces more than follows, or than is allowed
				binary.LittleEndian.PutUint32(frame[offsetSize:], pick[uint32](a.rng, 1<<20, 1<<31))
			}
			_, _ = l.conn.Write(frame) // the node may have disconnected it
		}
		sleep(a.ctx, upTo(a.rng, 10*time.Second))
		_ = l.conn.Close()
		for _, closed := range polls {
			closed()
		}
	}
}
