package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/simulation/model"
)

const followerRead, followerRefused = "records from a follower", "refused"

// zoneWorkload asks the nodes directly, because franz-go would hide an offset that a follower reports as out of range.
var zoneWorkload = workload{name: "zone reader", run: readInZones, sometimes: []string{followerRead, followerRefused}}

// addFollowerFetch enables kafka.follower_fetch in half of the clusters.
func addFollowerFetch(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x7a6f6e6573))
	if p.Cluster.Nodes == 1 || oneIn(rng, 2) {
		return
	}
	p.Cluster.FollowerFetch = true
	if p.Cluster.Zones == 0 {
		p.Cluster.Zones = 3
	}
	p.Workloads = append(p.Workloads, Workload{Row: zoneWorkload.name, Topic: mostlyFirst(rng, len(p.Topics)), Seed: rng.Uint32()})
}

func (c Cluster) zoneOf(index int) string { return fmt.Sprint("zone", index%c.Zones) }

// rackOptions puts the workloads' Kafka clients into the zones in turn. A test binary does not know franz-go's version, on which redirects
// depend.
func (w *world) rackOptions() []kgo.Opt {
	if !w.plan.Cluster.FollowerFetch {
		return nil
	}
	return []kgo.Opt{kgo.Rack(w.plan.Cluster.zoneOf(int(w.rackTurn.Add(1)))), kgo.SoftwareNameAndVersion("kgo", "v1.22.4")}
}

// readInZones fetches committed records from any node, as a consumer in its zone would. Most offsets are near the leader's end, which a
// follower may not have reached.
func readInZones(a *actor) {
	c := a.newKafkaClient(kgo.WithContext(a.ctx))
	defer c.Close()
	admin := kadm.NewClient(c)
	for a.pause(500 * time.Millisecond) {
		p := a.topic.partition(a.topic.anyPartition(a.rng))
		stable, err := a.listOffset(p, "the last stable offset", admin.ListCommittedOffsets)
		members := a.members()
		if err != nil || len(members) == 0 {
			continue
		}
		n := pick(a.rng, members...)
		from := pick(a.rng, stable, max(0, stable-a.rng.Int64N(10)), a.rng.Int64N(stable+1))
		err = a.callKafka(a.ctx, a.name, "fetch from "+n.name, func(ctx context.Context) error { return a.fetchInZone(ctx, c, n, p, from) })
		if errors.Is(err, kerr.OffsetOutOfRange) {
			a.checkOutOfRange(admin, n, p, from)
		}
	}
}

// fetchInZone records the result of one fetch from a node.
func (a *actor) fetchInZone(ctx context.Context, c *kgo.Client, n *node, p model.Partition, from int64) error {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = int32(p.ID)
	asked.FetchOffset = from
	asked.PartitionMaxBytes = pick[int32](a.rng, 1, 2<<10, 64<<10)
	req := kmsg.NewPtrFetchRequest()
	req.Rack = a.plan.Cluster.zoneOf(n.index)
	req.IsolationLevel = 1
	req.SessionEpoch = -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: a.topic.kafkaName(), Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	broker := findBroker(ctx, c, n.host)
	if broker == nil {
		return errNothingToDo
	}
	began := a.now()
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) == 0 {
		return errors.Join(err, errNothingToDo)
	}
	entry := &resp.Topics[0].Partitions[0]
	switch {
	case entry.ErrorCode == kerr.NotLeaderForPartition.Code && entry.PreferredReadReplica >= 0:
		a.saw(followerRefused)
	case entry.ErrorCode == 0 && entry.HighWatermark >= 0 && entry.HighWatermark < from:
		a.fail(model.NoSilentLoss, "%s has reported the end %d of %v to a consumer at %d", n.name, entry.HighWatermark, p, from)
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()}
	fetched, _ := kgo.ProcessFetchPartition(options, entry, kgo.DefaultDecompressor(), nil)
	if len(fetched.Records) == 0 {
		return fetched.Err
	}
	read := model.Read{Reader: a.name, Partition: p, Span: a.since(began), From: uint64(from), Checks: model.NoSilentLoss}
	for _, r := range fetched.Records {
		read.Records = append(read.Records, a.kafkaRecord(a.topic, r))
	}
	a.history.Read(read)
	if a.view.Load().primaries[p] != n.name {
		a.saw(followerRead)
	}
	return nil
}

// findBroker returns the broker on a host, or nil if the cluster does not list it.
func findBroker(ctx context.Context, c *kgo.Client, host string) *kgo.Broker {
	listed, _ := kadm.NewClient(c).ListBrokers(ctx) // an error leaves the list empty
	for _, b := range listed {
		if b.Host == host {
			return c.Broker(int(b.NodeID))
		}
	}
	return nil
}

// checkOutOfRange requires that retention explains OFFSET_OUT_OF_RANGE for an offset that the leader had reached.
func (a *actor) checkOutOfRange(admin *kadm.Client, n *node, p model.Partition, offset int64) {
	_ = a.callKafka(a.ctx, a.name, "list the log start", func(ctx context.Context) error { // without it there is no verdict
		starts, err := admin.ListStartOffsets(ctx, a.topic.kafkaName())
		start, found := starts.Lookup(a.topic.kafkaName(), int32(p.ID))
		if found && start.Err == nil && start.Offset <= offset && a.history.KeepsOffsets(p.Topic) {
			a.fail(model.NoSilentLoss, "%s has reset a consumer of %v at offset %d, but the log starts at %d", n.name, p, offset, start.Offset)
		}
		return err
	})
}
