// Package cgroup reads the limits that Linux control groups put on this process. A file that cannot be read sets no limit.
package cgroup

import (
	"io/fs"
	"iter"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Unified is the controller name that selects the single hierarchy of cgroup v2.
const Unified = ""

// Dirs yields the directory of the process's group under a controller, and then those of its ancestors. In a container the last one is the
// container's own group, whatever path the process is told.
func Dirs(root fs.FS, controller string) iter.Seq[string] {
	return func(yield func(string) bool) {
		at := groupOf(root, controller)
		for yield(path.Join("sys/fs/cgroup", controller, at)) && at != "/" {
			at = path.Dir(at)
		}
	}
}

func groupOf(root fs.FS, controller string) string {
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		part := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(part) == 3 && slices.Contains(strings.Split(part[1], ","), controller) {
			return path.Join("/", part[2])
		}
	}
	return "/"
}

// Cores returns the lowest CPU quota of the process's groups, or +Inf if there is none. GOMAXPROCS rounds that up, to at least 2.
func Cores(root fs.FS) float64 {
	cores := math.Inf(1)
	for dir := range Dirs(root, Unified) {
		quota, period, _ := strings.Cut(read(root, dir, "cpu.max"), " ")
		cores = min(cores, parseQuota(quota, period))
	}
	for dir := range Dirs(root, "cpu") {
		cores = min(cores, parseQuota(read(root, dir, "cpu.cfs_quota_us"), read(root, dir, "cpu.cfs_period_us")))
	}
	return cores
}

// parseQuota returns +Inf for "max" and "-1", which mean that there is no quota.
func parseQuota(quotaText, periodText string) float64 {
	quota, _ := strconv.ParseInt(quotaText, 10, 64)
	period, _ := strconv.ParseInt(periodText, 10, 64)
	if quota <= 0 || period <= 0 {
		return math.Inf(1)
	}
	return float64(quota) / float64(period)
}

func read(root fs.FS, name ...string) string {
	text, _ := fs.ReadFile(root, path.Join(name...))
	return strings.TrimSpace(string(text))
}
