package kafka

import (
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/quota"
)

const (
	// fetchPause is how long a Fetch waits for its quota before it is answered without records. Some clients send their heartbeats over the
	// same connection, so it is well below the shortest session timeout.
	fetchPause = 2 * time.Second
	// clientIDAt is the position of the client id's length in a request: after the request's length, key, version and correlation id.
	clientIDAt = lengthSize + 2 + 2 + 4
	// produceHeadSize is how much of a waiting Produce request is searched for its acks and timeout.
	produceHeadSize = 1 << 10
	// smallProduce is the size up to which a connection's first Produce may pass a debt of bytes, so that a short job is not stuck behind
	// its tenant's backlog. A larger one waits: producers that time out reconnect, and their retries would displace the short jobs.
	smallProduce = 4 << 10
	// maxThrottleTime limits the pause that a client is told. The Java client completes it even if the quota is raised meanwhile.
	maxThrottleTime = 25 * time.Second
)

// throttle is how the quotas apply to one request. The zero value is that of a request without limits.
type throttle struct {
	buckets *quota.Client
	key     quota.Key     // that it draws on beside RequestPercentage, or that key itself
	waited  time.Duration // before it was read
	refused bool          // a Fetch that gets no records
	turns   []quota.Turn  // that it has waited for
	dropped error         // why it has stopped waiting, if its client has given up
}

// refund is for a request that is dropped after it has waited.
func (t *throttle) refund() {
	for i := range t.turns {
		t.turns[i].Refund()
	}
}

// quotaOf returns the key of an API for [throttle]. It returns false if the API is exempt.
func quotaOf(a *api) (quota.Key, bool) {
	switch a.key {
	case kmsg.Produce:
		return quota.ProducerByteRate, true
	case kmsg.Fetch, kmsg.ShareFetch:
		return quota.ConsumerByteRate, true
	case kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics:
		return quota.ControllerMutationRate, true
	case kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat:
		return 0, false
	}
	return quota.RequestPercentage, !a.public
}

// awaitQuotas waits until the next request may be read. Until then it stays in the socket, where it holds no memory.
func (c *conn) awaitQuotas(a *api, size int64) (t throttle, err error) {
	key, charged := quotaOf(a)
	firstProduce := a.key == kmsg.Produce && !c.hasProduced
	c.hasProduced = c.hasProduced || firstProduce
	if !charged || !c.g.cfg.Broker.HasQuotas() {
		return t, nil
	}
	clientID, err := c.peekClientID(int(size))
	if err != nil {
		return t, err
	}
	if t.buckets, t.key = c.client.Quotas(clientID), key; t.buckets == nil {
		return t, nil
	}
	await := func(k quota.Key, n int, within time.Duration) bool {
		return c.awaitQuota(&t, a, int(size), k, n, within)
	}
	passed := await(quota.RequestPercentage, 1, idleTimeout)
	switch {
	case !passed:
	case firstProduce && size <= smallProduce && t.buckets.TryChargeAhead(key, int(size)):
	case key == quota.ProducerByteRate:
		passed = await(key, int(size), idleTimeout)
	case key == quota.ControllerMutationRate && !refusable(a.key, c.peekVersion()):
		passed = !c.mutated || await(key, 0, idleTimeout)
		c.mutated = true
	case key == quota.ConsumerByteRate:
		t.refused = !await(key, 0, fetchPause)
	}
	switch {
	case c.closing.Err() != nil:
		return t, net.ErrClosed
	case !passed && t.dropped != nil:
		return t, t.dropped
	case !passed:
		return t, refuse("%s request has waited %v for its quota", a.key.Name(), idleTimeout)
	}
	return t, nil
}

// awaitQuota drops a request as soon as its client has given up, so that its position is vacant when the retry arrives.
func (c *conn) awaitQuota(t *throttle, a *api, size int, k quota.Key, n int, within time.Duration) bool {
	if t.buckets.TryCharge(k, n) {
		return true
	}
	var produce *kmsg.ProduceRequest
	if a.key == kmsg.Produce {
		produce = c.peekProduce(a, size)
	}
	began := time.Now()
	defer func() { t.waited += time.Since(began) }()
	t.turns = append(t.turns, quota.Turn{})
	return t.buckets.AwaitTurn(c.closing, &t.turns[len(t.turns)-1], k, n, within, func() bool {
		t.dropped = c.checkAwaited(produce, t.waited+time.Since(began), size)
		return t.dropped == nil
	})
}

// peekProduce returns the acks and the timeout of the next request. If they are not in its first bytes, acks is 0, so that the request is
// not dropped before it has been read.
func (c *conn) peekProduce(a *api, size int) *kmsg.ProduceRequest {
	req := new(kmsg.ProduceRequest)
	head, err := c.in.Peek(min(lengthSize+size, c.in.Size(), produceHeadSize))
	if err != nil {
		return req
	}
	h, rest, err := decodeHeader(a, head[lengthSize:])
	if err != nil {
		return req
	}
	req.Version = h.version
	s := scanner{data: rest, flexible: req.IsFlexible()}
	if h.version >= 3 {
		s.skipString() // the transactional id
	}
	if acks, timeout := s.int16(), s.int32(); !s.failed {
		req.Acks, req.TimeoutMillis = acks, timeout
	}
	return req
}

// peekVersion returns the API version of the next request, once peekClientID has buffered it. A malformed header has version 0.
func (c *conn) peekVersion() int16 {
	const at = lengthSize + 2
	if c.in.Buffered() < at+2 {
		return 0
	}
	head, _ := c.in.Peek(at + 2)
	return int16(be.Uint16(head[at:]))
}

// peekClientID returns the client id of the next request, cut off where no quota can name it any more. A malformed header has none.
func (c *conn) peekClientID(size int) ([]byte, error) {
	const start = clientIDAt + 2
	if lengthSize+size < start {
		return nil, nil
	}
	head, err := c.in.Peek(start)
	if err != nil {
		return nil, err
	}
	length := min(max(0, int(int16(be.Uint16(head[clientIDAt:])))), quota.MaxName+1, lengthSize+size-start)
	if head, err = c.in.Peek(start + length); err != nil {
		return nil, err
	}
	return head[start:], nil
}

// report charges the records of a Fetch response, and sets a response's throttle time. Newer versions are told how long to pause
// (KIP-219). Older ones expect to have been delayed already, and are told by how much.
func (t *throttle) report(resp kmsg.Response, recordBytes int) {
	if t.buckets == nil {
		return
	}
	if t.key == quota.ConsumerByteRate {
		t.buckets.Charge(t.key, recordBytes)
	}
	throttled, ok := resp.(interface {
		kmsg.ThrottleResponse
		kmsg.SetThrottleResponse
	})
	if !ok {
		return
	}
	pause := t.waited
	if _, clientPauses := throttled.Throttle(); clientPauses {
		pause = 0
		for _, k := range [...]quota.Key{quota.RequestPercentage, t.key} {
			if k == quota.ControllerMutationRate && refusable(kmsg.Key(resp.Key()), resp.GetVersion()) && !refusesMutation(resp) {
				continue
			}
			debt := t.buckets.Debt(k)
			t.buckets.RecordThrottle(k, min(debt, maxThrottleTime))
			pause = max(pause, debt)
		}
	}
	millis := min(pause, maxThrottleTime).Milliseconds()
	if t.refused {
		millis = max(millis, 1) // clients accept a response without topics only with a throttle time
	}
	throttled.SetThrottle(int32(millis))
}

// refuseFetch answers a Fetch whose quota is in debt as Kafka does: without topics, and without opening a session.
func (c *conn) refuseFetch(req *kmsg.FetchRequest) finisher {
	return func() (kmsg.Response, error) {
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		if req.SessionEpoch == epochOpensSession {
			return resp, nil
		}
		var session *fetchSession
		if session, resp.ErrorCode = c.fetchSession.acquire(req); session != nil {
			resp.SessionID = session.id
			c.fetchSession.release()
		}
		return resp, nil
	}
}
