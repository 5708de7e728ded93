package server

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"github.com/whippetmq/whippet/internal/base/cgroup"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
)

// TuneRuntime configures the garbage collector for a process that only runs a node. It sets a memory limit, so that the collector works
// harder as the process approaches its cgroup's limit. It also lets a small heap grow by up to 48 MiB between collections. GOMEMLIMIT and
// GOGC in the environment take precedence.
func TuneRuntime() {
	if os.Getenv("GOMEMLIMIT") == "" {
		// The rest is for page tables, the kernel's buffers, and what the collector is late with.
		debug.SetMemoryLimit(memory.Limit(os.DirFS("/")) / 10 * 8)
	}
	if os.Getenv("GOGC") == "" {
		pacing.Do(func() { paceCollector(uint64(min(48<<20, processMemory()/32))) })
	}
}

var pacing sync.Once

// paceCollector sets GOGC now, and again after each collection. A replica allocates every batch that it receives, so with Go's default a
// node with a small live heap would collect many times a second, and return pages to the operating system only to fault them in again.
func paceCollector(growth uint64) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64(), growth))
	runtime.AddCleanup(new([64]byte), paceCollector, growth) // too large to share its allocation with other objects
}

// gcPercent returns the GOGC that lets a heap grow by growth, or by Go's default if that is more. The runtime treats a heap as at least
// 4 MiB.
func gcPercent(live, growth uint64) int { return int(max(100, 100*growth/max(live, 4<<20))) }

// processMemory is what the process may take: less than there is when GOMEMLIMIT is lower than TuneRuntime would set it.
func processMemory() int64 {
	limit := memory.Limit(os.DirFS("/"))
	if target := debug.SetMemoryLimit(-1); target < limit/10*8 {
		return target / 8 * 10
	}
	return limit
}

// watchMemoryLimit returns a function that compares the limit of the process with the one at this time, or nil if none is read.
func (s *Server) watchMemoryLimit(o options) func() diagnosis.MemoryLimits {
	read := o.MemoryLimit
	if o.Memory == 0 {
		read = func() int64 { return memory.Limit(os.DirFS("/")) }
	}
	if read == nil {
		return nil
	}
	atStart := read()
	return func() diagnosis.MemoryLimits {
		return diagnosis.MemoryLimits{Planned: s.processMemory, AtStart: atStart, Current: read()}
	}
}

// processCores returns how much CPU the process may use, which under a quota can be a fraction of a core.
func processCores() float64 { return min(cgroup.Cores(os.DirFS("/")), float64(runtime.GOMAXPROCS(0))) }

// logMemory logs the process's memory, the replicas that it allows, and the size of each account.
func (s *Server) logMemory() {
	line := []any{"process", config.ByteSize(s.processMemory >> 20 << 20), "max_replicas", s.maxReplicas}
	for i := range s.memory {
		line = append(line, s.memory[i].Name(), config.ByteSize(s.memory[i].Size))
	}
	s.log.Info("memory", line...)
}
