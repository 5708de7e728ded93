package protocol

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

// slowLeader returns a connection to the leader of the first partition of "t", which replicates at a rate in bytes per second.
func slowLeader(f *fleet.Fleet, rate int) (*fleet.RawKafka, *fleet.KafkaConn) {
	_, k := fleet.StartRawKafka(f)
	for from := range 3 {
		for to := range 3 {
			f.Net.Limit(fleet.HostOf(from), fleet.HostOf(to), simnet.Capacity{Rate: rate, Window: 32 << 10})
		}
	}
	return k, k.Connect(k.Leader("t", 0)())
}

// plainProduce returns a request for "t" without a producer id.
func plainProduce(bytes int, timeout time.Duration) *kmsg.ProduceRequest {
	req := produceOf(-1, strings.Repeat("x", bytes))
	req.Topics[0].Topic, req.TimeoutMillis = "t", int32(timeout.Milliseconds())
	return req
}

// wantStored reads a response that must be a success, and returns its offset.
func wantStored(c *fleet.KafkaConn) int64 {
	c.T.Helper()
	resp, err := c.Receive(smallProduce(-1))
	if err != nil || fleet.ProduceCode(resp.(*kmsg.ProduceResponse)) != 0 {
		c.T.Fatalf("response %+v, error %v", resp, err)
	}
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
}

func TestSlowReplicationDoesNotTimeOutPipelinedProduces(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		k, bulk := slowLeader(f, 1<<20)
		for range 30 {
			bulk.Send(plainProduce(500<<10, 3*time.Second))
		}
		wantStored(bulk)
		other := k.Connect(k.Leader("t", 0)())
		other.Send(plainProduce(1, 5*time.Second))
		wantStored(other)
		for range 29 {
			wantStored(bulk)
		}
	})
}

// Thirteen producers exceed the partition's queue, which holds less than 1 MiB, and the link needs over 2 s for each.
func TestProducesWaitForAFullQueue(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		f.Option = func(int) fleet.Option { return func(o *fleet.Setup) { o.Memory = 160 << 20 } }
		k, first := slowLeader(f, 64<<10)
		conns := []*fleet.KafkaConn{first}
		for range 12 {
			conns = append(conns, k.Connect(k.Leader("t", 0)()))
		}
		for _, c := range conns {
			c.Send(plainProduce(150<<10, time.Minute))
		}
		for _, c := range conns {
			wantStored(c)
		}
	})
}

// startHeldTable returns a connection to a table with an image, whose compaction lag makes a burst wait for about 20 s.
func startHeldTable(f *fleet.Fleet) (*fleet.RawKafka, *fleet.KafkaConn) {
	f.Disks[1] = vfs.NewMem(1)
	f.Disks[1].SetCapacity(fleet.TableDisk)
	f.Start(1, fleet.Founder(1, 1), fleet.WithKafka)
	f.Settle()
	k := fleet.NewRawKafka(f, 1)
	c := k.At(k.Seed)
	c.Call(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "table", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "segment.ms", Value: new("1000")},
			{Name: "min.compaction.lag.ms", Value: new("20000")},
		},
	}}})
	k.Fetch("table", 0)
	for n := range fleet.TableKeys / 2 {
		c.Send(tableUpdate(n, time.Minute))
		wantStored(c)
	}
	f.Await("the first pass", func() bool { return f.Running[1].CompactionStats().Passes > 0 })
	return k, c
}

func tableUpdate(n int, timeout time.Duration) *kmsg.ProduceRequest {
	req, r := plainProduce(0, timeout), fleet.TableRecord(n%(fleet.TableKeys/2), 1)
	req.Topics[0].Topic = "table"
	req.Topics[0].Partitions[0].Records = fleet.BatchOfRecord(0, -1, -1, -1, kmsg.Record{Key: r.Key, Value: r.Value})
	return req
}

// updateUntilRefused returns the first error code.
func updateUntilRefused(c *fleet.KafkaConn) (code int16) {
	for n := 0; code == 0 && n < 3*fleet.TableKeys; n++ {
		code = c.Produce(tableUpdate(n, time.Minute))
	}
	return code
}

func wantNoFurtherUpdate(c *fleet.KafkaConn) {
	c.T.Helper()
	successor := tableUpdate(0, time.Minute)
	c.Send(successor)
	if resp, err := c.Receive(successor); !errors.Is(err, io.EOF) {
		c.T.Errorf("the successor got %+v, %v", resp, err)
	}
}

func TestHoldRefusesOnePartitionUntilTheConnectionEnds(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		k, c := startHeldTable(f)
		c.Call(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "t", NumPartitions: 1, ReplicationFactor: 1},
		}})
		k.Fetch("t", 0)
		began := time.Now()
		k.Want("the held batch", updateUntilRefused(c), kerr.KafkaStorageError)
		for range 5 {
			k.Want("a successor", c.Produce(tableUpdate(0, time.Minute)), kerr.KafkaStorageError)
			c.Send(plainProduce(1, time.Minute))
			wantStored(c)
		}
		if took := time.Since(began); took < time.Second/2 || took > 3*time.Second {
			t.Errorf("the connection waited for %v", took)
		}
		time.Sleep(40 * time.Second) // virtual; the lag ends
		k.Want("a successor after the hold", c.Produce(tableUpdate(0, time.Minute)), kerr.KafkaStorageError)
		wantNoFurtherUpdate(c)
		c = k.Connect(k.Seed)
		c.Send(tableUpdate(0, time.Minute))
		wantStored(c)
	})
}

func TestNothingOvertakesAnUpdateThatAFullDiskRefuses(t *testing.T) {
	t.Parallel()
	for name, update := range map[string]func(n int) *kmsg.ProduceRequest{
		"compacted": func(n int) *kmsg.ProduceRequest { return tableUpdate(n, time.Minute) },
		"ordinary":  func(n int) *kmsg.ProduceRequest { return plainProduce(n, time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
				k, c := startHeldTable(f)
				f.Disks[1].SetCapacity(f.Disks[1].Used() + f.Running[1].Host.Metrics().Reserve - 1<<10)
				f.Await("a full disk", f.Running[1].Host.SpaceLow)
				k.Want("the refused batch", c.Produce(update(1)), kerr.KafkaStorageError)
				f.Disks[1].SetCapacity(0)
				f.Await("free space", func() bool { return !f.Running[1].Host.SpaceLow() })
				k.Want("its successor", c.Produce(update(2)), kerr.KafkaStorageError)
				time.Sleep(5 * time.Second) // virtual; the refused batch does not return
				k.Want("a late successor", c.Produce(update(3)), kerr.KafkaStorageError)
				wantNoFurtherUpdate(c)
			})
		})
	}
}
