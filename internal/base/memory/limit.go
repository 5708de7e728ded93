package memory

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// Unlimited is the limit where there is none.
const Unlimited = math.MaxInt64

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
	for _, group := range []struct{ controller, root, file string }{
		{"", "sys/fs/cgroup", "memory.max"},
		{"", "sys/fs/cgroup", "memory.high"}, // above it the kernel throttles the process
		{"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes"},
	} {
		// In a container the root is the container's own group, whatever path the process is told.
		for at := groupOf(root, group.controller); ; at = path.Dir(at) {
			text, _ := fs.ReadFile(root, path.Join(group.root, at, group.file)) // there is none without such a limit
			lower(string(text), 1)
			if at == "/" {
				break
			}
		}
	}
	return limit
}

// groupOf is the path of the process's control group.
func groupOf(root fs.FS, controller string) string {
	for line := range lines(root, "proc/self/cgroup") {
		if part := strings.SplitN(strings.TrimSpace(line), ":", 3); len(part) == 3 && part[1] == controller {
			return path.Join("/", part[2])
		}
	}
	return "/"
}

func lines(root fs.FS, name string) func(func(string) bool) {
	text, _ := fs.ReadFile(root, name) // without it nothing is known
	return strings.Lines(string(text))
}
