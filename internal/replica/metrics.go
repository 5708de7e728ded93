package replica

import (
	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// Metrics holds a host's counters since its start, and the state of its disk reserve.
type Metrics struct {
	Elected uint64            // how often a group began to be led here
	Offers  int               // groups that are offered for copying now
	Waiting int               // writes that wait for admission now
	Flushes metrics.Durations // of what must be durable before it is acknowledged
	// Reads of messages from memory, and from files.
	Cached, FromDisk uint64
	Reserve          int64 // bytes of the disk below which requests are refused; negative = not known
	DiskFull         bool  // they are
	Journal          journal.Stats
}

// Metrics may be called from any goroutine.
func (h *Host) Metrics() Metrics {
	f := Metrics{Elected: h.Elected(), Flushes: h.flushes.Read(), Reserve: h.dir.Space.Threshold(), DiskFull: h.dir.Space.Full()}
	f.Offers = h.snapshots.Offers()
	f.Waiting = h.gate.Waiting()
	if h.journal.Journal != nil {
		f.Journal = h.journal.Stats()
	}
	for _, s := range h.shards {
		st := s.cache.Stats()
		f.Cached += st.Hits
		f.FromDisk += st.Misses
	}
	return f
}

// Elected is Metrics.Elected alone, which takes no lock.
func (h *Host) Elected() uint64 { return h.elected.Load() }

// Appended returns about how many bytes all logs have taken since the start, as leaders or as followers.
func (h *Host) Appended() (bytes uint64) {
	for _, s := range h.shards {
		bytes += uint64(s.cache.Stats().Appended)
	}
	return bytes
}

// SpaceLow reports whether requests that are not Vital are refused for lack of disk space.
func (h *Host) SpaceLow() bool { return h.dir.Space.Full() }

// DiskHeadroom returns how many bytes compaction may write.
func (h *Host) DiskHeadroom() (bytes uint64, known bool) {
	return h.dir.Space.Available(nodedir.Rewrite)
}

// LeadershipChanged is signaled after a group has become ready to lead here, or has ceased to. It has one receiver.
func (h *Host) LeadershipChanged() <-chan struct{} { return h.leadership }

// TakeSignaled returns the groups for which LeadershipChanged was signaled since the previous call.
func (h *Host) TakeSignaled() (groups map[GroupID]struct{}) {
	h.signaled.Lock()
	defer h.signaled.Unlock()
	groups, h.signaled.groups = h.signaled.groups, nil
	return groups
}

// SignalLeadership signals LeadershipChanged for a group.
func (h *Host) SignalLeadership(id GroupID) {
	h.signaled.Lock()
	if h.signaled.groups == nil {
		h.signaled.groups = map[GroupID]struct{}{}
	}
	h.signaled.groups[id] = struct{}{}
	h.signaled.Unlock()
	select {
	case h.leadership <- struct{}{}:
	default:
	}
}
