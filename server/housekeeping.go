package server

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/config"
)

const (
	// lookEvery is how often the housekeeper looks whether the node has become idle.
	lookEvery = 10 * time.Second
	// idleFrames is what a connection that only pings sends meanwhile, and some more.
	idleFrames = 4
	// idleBytes covers the commits of consumers that have nothing to read.
	idleBytes = 64 << 10
	// worthTrimming is how much memory must have been taken since the last time.
	worthTrimming = 4 << 20
)

// activity counts what a node has done since its start.
type activity struct {
	frames uint64 // of Iggy's protocol
	bytes  uint64 // appended to its logs or delivered to its clients, in any protocol
}

func (s *Server) activity() activity {
	return activity{frames: s.gateway.Stats().Frames.Load(), bytes: s.host.Appended() + s.broker.Delivered().Bytes}
}

// idleness decides when memory is given back.
type idleness struct {
	seen activity // at the last look
	kept uint64   // memory after the last time, or at the start
}

// trim reports whether the node has been idle since the last look, and holds enough more memory than it needs to.
func (i *idleness) trim(now activity, connections int64, resident uint64) bool {
	idle := now.frames-i.seen.frames <= idleFrames*uint64(max(connections, 0)) && now.bytes-i.seen.bytes <= idleBytes
	i.seen = now
	return idle && resident > i.kept+worthTrimming
}

// housekeep logs resource usage while the node is active, and returns memory to the operating system when it becomes idle, because the
// garbage collector (TuneRuntime) would keep what logins and large frames allocated. It also reports that the node needs a restart. It
// checks the certificates too, and runs until stop is closed.
func (s *Server) housekeep() {
	defer s.keeper.Done()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	var usage <-chan time.Time
	if every := s.cfg.Logging.SysinfoInterval; every > 0 {
		t := time.NewTicker(every)
		defer t.Stop()
		usage = t.C
	}
	failed := s.store.Failed()
	var told uint64
	idle := idleness{kept: resident()}
	var full [len(memory.Accounts{})]uint64
	frames, connections := s.gateway.Stats().Frames.Load, s.gateway.Stats().Active.Load
	for {
		select {
		case <-s.stop:
			return
		case <-failed:
			failed = nil
			s.failed <- s.store.Failure()
		case <-usage:
			if n := frames(); n != told {
				told = n
				s.logUsage()
			}
		case <-look.C:
			s.logFull(&full)
			s.certificates.check(s.log)
			// A recovering node is busy even without clients, and forced collections would take most of its CPU time.
			if !s.sharesProcess && idle.trim(s.activity(), connections(), resident()) && !s.host.BackloggedWithin(lookEvery) {
				// The first collection empties the free lists, the second finds what was in them.
				runtime.GC()
				debug.FreeOSMemory()
				idle.kept = resident()
			}
		}
	}
}

// logFull logs the memory accounts that have delayed or rejected requests. told holds their counts at the previous call.
func (s *Server) logFull(told *[len(memory.Accounts{})]uint64) {
	for i := range s.memory {
		a := &s.memory[i]
		if n := a.Full(); n > told[i] {
			s.log.Warn("memory budget exhausted", "account", a.Name(), "size", config.ByteSize(a.Limit()), "times", n-told[i], "then",
				a.Effect())
			told[i] = n
		}
	}
}

func (s *Server) logUsage() {
	st, gw := s.broker.Stats(), s.gateway.Stats()
	s.log.Debug("usage", "cpu_percent", st.CPUUsage, "memory_bytes", st.MemoryUsage, "free_memory_bytes", st.AvailableMemory,
		"free_disk_bytes", st.FreeDiskSpace,
		"connections", gw.Active.Load(), "frames", gw.Frames.Load(), "bytes_in", gw.BytesIn.Load(), "bytes_out", gw.BytesOut.Load(),
		"malformed", gw.Malformed.Load(), "refused", gw.Refused.Load(), "messages", st.MessagesCount)
	s.log.Debug("forwarding", s.forwardCounters()...)
}

// resident is the memory that the runtime has from the system and has not given back.
func resident() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}
