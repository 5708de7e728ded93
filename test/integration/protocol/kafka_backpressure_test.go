package server

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/vfs"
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
func wantStored(c *kafkaConn) int64 {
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
		wantStored(bulk)
		other := k.connect(k.leader("t", 0)())
		other.send(plainProduce(1, 5*time.Second))
		wantStored(other)
		for range 29 {
			wantStored(bulk)
		}
	})
}

// Thirteen producers exceed the partition's queue, which holds less than 1 MiB, and the link needs over 2 s for each.
func TestProducesWaitForAFullQueue(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		f.option = func(int) setupOption { return func(o *setup) { o.Memory = 160 << 20 } }
		k, first := slowLeader(f, 64<<10)
		conns := []*kafkaConn{first}
		for range 12 {
			conns = append(conns, k.connect(k.leader("t", 0)()))
		}
		for _, c := range conns {
			c.send(plainProduce(150<<10, time.Minute))
		}
		for _, c := range conns {
			wantStored(c)
		}
	})
}

// startHeldTable returns a connection to a table with an image, whose compaction lag makes a burst wait for about 20 s.
func startHeldTable(f *fleet) (*rawKafka, *kafkaConn) {
	f.disks[1] = vfs.NewMem(1)
	f.disks[1].SetCapacity(tableDisk)
	f.start(1, founder(1, 1), withKafka)
	f.settle()
	k := newRawKafka(f, 1)
	c := k.at(k.seed)
	c.call(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "table", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "segment.ms", Value: new("1000")},
			{Name: "min.compaction.lag.ms", Value: new("20000")},
		},
	}}})
	k.fetch("table", 0)
	for n := range tableKeys / 2 {
		c.send(tableUpdate(n, time.Minute))
		wantStored(c)
	}
	f.await("the first pass", func() bool { return f.running[1].CompactionStats().Passes > 0 })
	return k, c
}

func tableUpdate(n int, timeout time.Duration) *kmsg.ProduceRequest {
	req, r := plainProduce(0, timeout), tableRecord(n%(tableKeys/2), 1)
	req.Topics[0].Topic = "table"
	req.Topics[0].Partitions[0].Records = batchOfRecord(0, -1, -1, -1, kmsg.Record{Key: r.Key, Value: r.Value})
	return req
}

// updateUntilRefused returns the first error code.
func updateUntilRefused(c *kafkaConn) (code int16) {
	for n := 0; code == 0 && n < 3*tableKeys; n++ {
		code = c.produce(tableUpdate(n, time.Minute))
	}
	return code
}

func wantNoFurtherUpdate(c *kafkaConn) {
	c.t.Helper()
	successor := tableUpdate(0, time.Minute)
	c.send(successor)
	if resp, err := c.receive(successor); !errors.Is(err, io.EOF) {
		c.t.Errorf("the successor got %+v, %v", resp, err)
	}
}

func TestHoldRefusesOnePartitionUntilTheConnectionEnds(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		k, c := startHeldTable(f)
		c.call(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "t", NumPartitions: 1, ReplicationFactor: 1},
		}})
		k.fetch("t", 0)
		began := time.Now()
		k.want("the held batch", updateUntilRefused(c), kerr.KafkaStorageError)
		for range 5 {
			k.want("a successor", c.produce(tableUpdate(0, time.Minute)), kerr.KafkaStorageError)
			c.send(plainProduce(1, time.Minute))
			wantStored(c)
		}
		if took := time.Since(began); took < time.Second/2 || took > 3*time.Second {
			t.Errorf("the connection waited for %v", took)
		}
		time.Sleep(40 * time.Second) // virtual; the lag ends
		k.want("a successor after the hold", c.produce(tableUpdate(0, time.Minute)), kerr.KafkaStorageError)
		wantNoFurtherUpdate(c)
		c = k.connect(k.seed)
		c.send(tableUpdate(0, time.Minute))
		wantStored(c)
	})
}

func TestNothingOvertakesAnUpdateThatAFullDiskRefuses(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		k, c := startHeldTable(f)
		f.disks[1].SetCapacity(f.disks[1].Used() + f.running[1].Host.Metrics().Reserve - 1<<10)
		f.await("a full disk", f.running[1].Host.SpaceLow)
		k.want("the refused batch", updateUntilRefused(c), kerr.KafkaStorageError)
		wantNoFurtherUpdate(c)
	})
}
