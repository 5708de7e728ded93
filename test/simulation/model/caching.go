package model

// A topic is durable unless it caches writes: a power failure then takes nothing that was acknowledged, on however many nodes.

// caching says which replicas of a topic may acknowledge writes that they have not flushed.
type caching struct {
	majority bool
	minority bool // a switch is confirmed once a majority flushes, and the others follow by [History.Recovered]

	requests int // to cache writes
	open     int // those of them that may still take effect
}

// CacheWrites records that a topic begins with cached writes.
func (h *History) CacheWrites(topic string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.topics[topic].caching = caching{majority: true, minority: true, requests: 1}
}

// TryCacheWrites records that an operator is about to turn write caching on. Call ended once the request can no longer take effect. It
// returns nil if the damage so far would then exceed the guarantees of a run that stays within them.
func (h *History) TryCacheWrites(topic string) (ended func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[topic]
	before := t.caching
	t.caching = caching{majority: true, minority: true, requests: before.requests + 1, open: before.open + 1}
	if !h.topicTolerates(topic, t.factor, nil) {
		t.caching = before
		return nil
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		t.caching.open--
	}
}

// FlushWrites records that an operator is about to make a topic durable. Call confirmed if that is reported as done. It counts unless a
// request to cache writes may have come later.
func (h *History) FlushWrites(topic string) (confirmed func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[topic]
	before := t.caching
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if before.open == 0 && before.requests == t.caching.requests {
			t.caching.majority = false
		}
	}
}

// CachesWrites reports whether a power failure may take acknowledged writes from a topic.
func (h *History) CachesWrites(topic string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.topics[topic].caching.majority
}

// harms reports whether some damage may take acknowledged writes from a copy of the topic.
func (t *topic) harms(d Damage) bool { return d != Unflushed || t.caching.minority }

// survives reports whether the topic is intact with these damaged copies.
func (t *topic) survives(copies map[string]Damage, factor int) bool {
	return len(copies) <= factor/2 || !t.caching.majority && count(copies, Unflushed) == len(copies)
}

// forgetSwitches follows a loss of metadata, which may include the change that made a topic durable.
func (h *History) forgetSwitches() {
	for _, t := range h.topics {
		if t.caching.requests > 0 && t != h.topics[Coordinators.Topic] {
			t.caching = caching{majority: true, minority: true, requests: t.caching.requests + 1, open: t.caching.open}
		}
	}
}
