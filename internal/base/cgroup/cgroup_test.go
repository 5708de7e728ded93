package cgroup

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestCores(t *testing.T) {
	const self, at = "proc/self/cgroup", "sys/fs/cgroup/"
	for name, tt := range map[string]struct {
		files map[string]string
		want  float64
	}{
		"no files":         {nil, math.Inf(1)},
		"v2 without quota": {map[string]string{self: "0::/a\n", at + "a/cpu.max": "max 100000\n"}, math.Inf(1)},
		"v2 container":     {map[string]string{self: "0::/elsewhere\n", at + "cpu.max": "25000 100000\n"}, 0.25},
		"v2 parent":        {map[string]string{self: "0::/a/b\n", at + "a/b/cpu.max": "300000 100000\n", at + "a/cpu.max": "75000 50000\n"}, 1.5},
		"v1 without quota": {map[string]string{at + "cpu/cpu.cfs_quota_us": "-1\n", at + "cpu/cpu.cfs_period_us": "100000\n"}, math.Inf(1)},
		"v1 shared hierarchy": {map[string]string{
			self: "3:cpuset:/b\n2:cpu,cpuacct:/a\n", at + "cpu/a/cpu.cfs_quota_us": "10000\n", at + "cpu/a/cpu.cfs_period_us": "100000\n",
		}, 0.1},
	} {
		root := fstest.MapFS{}
		for file, text := range tt.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := Cores(root); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
