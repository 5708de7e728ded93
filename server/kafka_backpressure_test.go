package server

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

// slowLeader returns a connection to the leader of the first partition of "t", which replicates at a rate in bytes per second.
func slowLeader(f *fleet, rate int) (*rawKafka, *kafkaConn) {
	_, k := startRawKafka(f)
	for from := range 3 {
		for to := range 3 {
			f.net.Limit(hostOf(from), hostOf(to), simnet.Capacity{Rate: rate, Window: 32 << 10})
		}
	}
	return k, k.connect(k.leader("t", 0)())
}

// plainProduce returns a request for "t" without a producer id.
func plainProduce(bytes int, timeout time.Duration) *kmsg.ProduceRequest {
	req := produceOf(-1, strings.Repeat("x", bytes))
	req.Topics[0].Topic, req.TimeoutMillis = "t", int32(timeout.Milliseconds())
	return req
}

// wantStored reads a response that must be a success, and returns its offset.
func (c *kafkaConn) wantStored() int64 {
	c.t.Helper()
	resp, err := c.receive(smallProduce(-1))
	if err != nil || produceCode(resp.(*kmsg.ProduceResponse)) != 0 {
		c.t.Fatalf("response %+v, error %v", resp, err)
	}
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
}

func TestSlowReplicationDoesNotTimeOutPipelinedProduces(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		k, bulk := slowLeader(f, 1<<20)
		for range 30 {
			bulk.send(plainProduce(500<<10, 3*time.Second))
		}
		bulk.wantStored()
		other := k.connect(k.leader("t", 0)())
		other.send(plainProduce(1, 5*time.Second))
		other.wantStored()
		for range 29 {
			bulk.wantStored()
		}
	})
}
