package memory

import (
	"testing"
	"testing/fstest"
)

func TestLimit(t *testing.T) {
	const machine = 8 << 30
	for name, tt := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no group":    {nil, machine},
		"no limit":    {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, machine},
		"a container": {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n"}, 512 << 20},
		"a unit": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/whippet.service\n", "sys/fs/cgroup/system.slice/whippet.service/memory.max": "536870912\n",
		}, 512 << 20},
		"a group above has less": {map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "536870912\n", "sys/fs/cgroup/a/memory.max": "1048576\n",
		}, 1 << 20},
		"memory.high is lower": {map[string]string{"sys/fs/cgroup/memory.max": "536870912\n", "sys/fs/cgroup/memory.high": "1048576\n"}, 1 << 20},
		"memory.high of a parent": {map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.high": "max\n", "sys/fs/cgroup/a/memory.high": "1048576\n",
		}, 1 << 20},
		"version 1": {map[string]string{
			"proc/self/cgroup": "9:cpu:/a\n8:memory:/b\n0::/\n", "sys/fs/cgroup/memory/b/memory.limit_in_bytes": "536870912\n",
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1048576\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 512 << 20},
		"version 1, a container that is told its path outside": {map[string]string{
			"proc/self/cgroup": "8:memory:/docker/4711\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "536870912\n",
		}, 512 << 20},
		"version 1, a hidden parent": {map[string]string{
			"sys/fs/cgroup/memory/memory.stat": "cache 4096\nhierarchical_memory_limit 536870912\nhierarchical_memsw_limit 1024\n",
		}, 512 << 20},
		"more than the machine has": {map[string]string{"sys/fs/cgroup/memory.max": "1099511627776\n"}, machine},
	} {
		t.Run(name, func(t *testing.T) {
			root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:  8388608 kB\nMemFree:  8192 kB\n")}}
			for file, text := range tt.files {
				root[file] = &fstest.MapFile{Data: []byte(text)}
			}
			if got := Limit(root); got != tt.want {
				t.Errorf("%d bytes, want %d", got, tt.want)
			}
		})
	}
	if got := Limit(fstest.MapFS{}); got != Unlimited {
		t.Errorf("%d bytes where nothing is known", got)
	}
}
