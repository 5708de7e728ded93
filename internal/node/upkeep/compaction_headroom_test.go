package upkeep

import (
	"math"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestPassStartsBeforeTheDiskIsFull(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "cleanup.policy", "compact") // the active segment is neither full nor old
		reserve := c.Host.Metrics().Reserve
		c.fs.SetCapacity(c.fs.Used() + reserve + reserve/4)
		c.ConfigureTopic("min.cleanable.dirty.ratio", "1")
		c.after(time.Second, 20)
		const size = 256 << 10
		for range reserve / 2 / size { // twice the free space, in less time than between two periodic checks
			batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, size), Headers: wire.KeyHeaders([]byte("0"), false)}})
			c.Must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
			time.Sleep(time.Second) // virtual
		}
		if stats := c.s.CompactionStats(); stats.Passes == 0 || stats.Failures != 0 {
			t.Errorf("%+v", stats)
		}
	})
}

func TestHeadroomOfAQuorum(t *testing.T) {
	var peers peerHeadrooms
	nodes := []uint64{1, 2, 3, 4}
	if len(peers.beginRefresh(nodes, 0)) != 4 || len(peers.beginRefresh(nodes, time.Hour)) != 0 {
		t.Error("want one request per node at a time")
	}
	peers.endRefresh(nodes, map[uint64]uint64{1: 10, 2: 30, 3: 20}, 100, 0)
	if len(peers.beginRefresh(nodes, headroomRefresh-1)) != 0 || len(peers.beginRefresh(nodes, headroomRefresh)) != 4 {
		t.Error("want one request per node and interval")
	}
	if got := peers.ofQuorum(nodes, 105); got != 15 {
		t.Errorf("%d of 20 bytes are left after 5 were appended", got)
	}
	for _, tt := range []struct {
		followers []uint64
		want      uint64
	}{{nil, math.MaxUint64}, {[]uint64{4}, math.MaxUint64}, {[]uint64{1, 2}, 30}, {[]uint64{1, 4}, 10}, {nodes, 20}} {
		if got := peers.ofQuorum(tt.followers, 100); got != tt.want {
			t.Errorf("followers %v: %d bytes, want %d", tt.followers, got, tt.want)
		}
	}
}
