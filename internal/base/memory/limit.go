package memory

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/cgroup"
)

// Unlimited is the limit where there is none.
const Unlimited = math.MaxInt64

// ReplicaBytes is the memory that a node needs for each replica of a partition. An idle replica keeps about 11 KiB on the heap and 4 KiB in
// the kernel, so a full node has half of its memory left for the accounts and for garbage.
const ReplicaBytes = 32 << 10

// MaxReplicas returns how many replicas of partitions a process with so many bytes may hold.
func MaxReplicas(process int64) int { return int(max(1, min(process/ReplicaBytes, 1<<30))) }

// Limit is how many bytes this process may take: what the machine has, or less when a control group that it is in, or one
// above that, has a limit. Unlimited = it is not known.
func Limit(root fs.FS) int64 {
	limit := int64(Unlimited)
	lower := func(text string, unit int64) {
		if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && n > 0 && n <= math.MaxInt64/unit {
			limit = min(limit, n*unit)
		}
	}
	for line := range lines(root, "proc/meminfo") {
		if total, ok := strings.CutPrefix(line, "MemTotal:"); ok {
			lower(strings.TrimSuffix(strings.TrimSpace(total), "kB"), 1024)
		}
	}
	for _, setting := range []struct{ controller, file string }{
		{cgroup.Unified, "memory.max"},
		{cgroup.Unified, "memory.high"}, // above it the kernel throttles the process
		{"memory", "memory.limit_in_bytes"},
	} {
		for dir := range cgroup.Dirs(root, setting.controller) {
			text, _ := fs.ReadFile(root, path.Join(dir, setting.file)) // there is none without such a limit
			lower(string(text), 1)
		}
	}
	for dir := range cgroup.Dirs(root, "memory") { // this also has the limits of ancestors that a container cannot see
		for line := range lines(root, path.Join(dir, "memory.stat")) {
			inherited, found := strings.CutPrefix(line, "hierarchical_memory_limit ")
			if found {
				lower(inherited, 1)
			}
		}
	}
	return limit
}

func lines(root fs.FS, name string) func(func(string) bool) {
	text, _ := fs.ReadFile(root, name) // without it nothing is known
	return strings.Lines(string(text))
}
