package server

import "testing"

func TestDefaultShardCountRespectsTheMemory(t *testing.T) {
	for _, tt := range []struct {
		allocation             string
		fixed, cpus, mib, want int
	}{
		{"numa:auto", 0, 64, 1024, 4},
		{"numa:auto", 0, 64, 128, 2},
		{"numa:auto", 0, 1, 128, 1},
		{"numa:auto", 0, 64, 64 << 10, 64},
		{"all", 0, 64, 1024, 64},
		{"12", 12, 64, 1024, 12},
	} {
		var c Config
		c.Sharding.CPUAllocation, c.Sharding.Shards = tt.allocation, tt.fixed
		if got := shardCount(&c, tt.cpus, int64(tt.mib)<<20); got != tt.want {
			t.Errorf("%+v: %d shards", tt, got)
		}
	}
}
