package advice

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

const (
	fullDisk   = "#full-disk"
	diskIsFull = "the disk is full: free space"
)

// spaceAdvice has the disks that are full, or soon will be. The topic orders fills them.
func spaceAdvice() []adviceCase {
	enlarge := func(o *operator) { o.Disks[1].SetCapacity(0) }
	trimAll := func(o *operator) { o.run("topic trim-prefix orders --offset end") }
	return []adviceCase{
		{diagnosis.DiskFilling, "Growing most: s.t", 1, func(o *operator) {
			o.Disks[1].SetCapacity(1 << 30)
			o.load(o.Admin, 10_000)
		}, remedies{
			"Enlarge the disk":     enlarge,
			"limit each partition": func(o *operator) { o.run("topic alter-config", "SIZE", "50MB") },
		}},
		{diagnosis.DiskFilling, "Most of the growth is not in topics", 1, writeBesideNode, remedies{
			"Find what else writes to that file system": func(o *operator) {
				o.runbook("WhippetDiskFillsUp", "Free disk space now")
				o.stopClients()
				o.Must(o.Disks[1].RemoveAll("/other"))
			},
		}},
		{diagnosis.NodeProblem, diskIsFull, 1, fillWithOldRecords, remedies{
			"WhippetDiskFull: delete records or topics": func(o *operator) { o.whippet("topic delete orders") },
			"#full-disk: Enlarging the disk": func(o *operator) {
				o.section("#timeouts", "which prints the server's reason").inspect("cluster health", "the disk is full")
				_, _, refusal := o.pipe("a\n", o.section("#timeouts").printedWith("topic produce", "TOPIC", "s.t"))
				o.expectListed(refusal, "#refused-requests", "the disk may be full")
				o.inspect("cluster info", "n1")
				o.inspect("cluster info node-0", "(?i)free", "node-0", "n1")
				o.inspect("topic list", "orders")
				o.inspect("topic describe", `\d MB`)
				enlarge(o)
				o.await("a healthy cluster", func() bool { return o.health().Healthy })
				o.run("cluster health")
			},
			"#full-disk: keep one day":                        func(o *operator) { o.run("topic alter-config") },
			"#full-disk: a limit for all partitions":          func(o *operator) { o.run("topic update", "10GB", "3MB") },
			"#full-disk: delete what is older than six hours": func(o *operator) { o.run("topic trim-prefix orders --offset @6h") },
			"#full-disk: delete all records":                  trimAll,
		}},
		{diagnosis.NodeProblem, diskIsFull, 1, func(o *operator) { o.fillWithOrders("") }, remedies{
			"#full-disk: Trim further": func(o *operator) {
				o.whippet("topic trim-prefix orders --offset 5")
				o.expectStillFull()
				trimAll(o)
			},
			"#full-disk: frees everything or nothing": func(o *operator) { o.run("topic alter-config", "1d", "60000") },
			"#full-disk: `retention.bytes` never deletes a partition's only segment, but `--max-topic-size` with `--force` does": func(o *operator) {
				o.whippet("topic alter-config orders --set retention.bytes=1000000")
				o.expectStillFull()
				o.whippet("topic update orders --max-topic-size 3MB --force")
			},
		}},
		{diagnosis.NodeProblem, diskIsFull, 1, fillBeforeConsumer, remedies{
			"#full-disk: Let it catch up": func(o *operator) {
				o.inspect("topic get", "reader")
				o.Must(o.Admin.StoreConsumerOffset(o.ctx, wire.SingleConsumer(wire.Name("reader")), "kafka", "orders", 0, 5))
			},
			"#full-disk: delete its offset":    func(o *operator) { o.whippet("consumer-offset delete reader kafka orders 0") },
			"#full-disk: or use `trim-prefix`": trimAll,
		}},
		{diagnosis.NodeProblem, diskIsFull, 1, fillBeforeQueue, remedies{
			"#full-disk: Let the workers finish": func(o *operator) { o.workInBatches("kafka", "orders") },
			"#full-disk: To let retention delete them": func(o *operator) {
				o.awaitFinding(diagnosis.QueueWithoutWorker, "holds back the topic's retention")
				o.run("queue update", "QUEUE", "q")
			},
			"#full-disk: or skip records": func(o *operator) { o.run("queue reset", "QUEUE", "q") },
		}},
		{diagnosis.NodeProblem, diskIsFull, 1, fillWhileStoreIsDown, remedies{
			"#full-disk: and lower `local.retention.bytes`": func(o *operator) {
				o.objects.Shared.SetFaults(simstore.Faults{})
				o.whippet("topic alter-config orders --set local.retention.bytes=1000000")
			},
		}},
		{diagnosis.NodeProblem, diskIsFull, 1, fillWithOneKey, remedies{
			"#full-disk: Lower `min.cleanable.dirty.ratio` and `min.compaction.lag.ms`": func(o *operator) {
				o.expectStillFull()
				o.whippet("topic alter-config orders --set min.cleanable.dirty.ratio=0.1 --set min.compaction.lag.ms=0")
			},
		}},
		{diagnosis.NodeProblem, "compaction needs", 1, leaveNoSpaceForCompaction, remedies{
			"free space there": func(o *operator) {
				o.section(fullDisk, "free that elsewhere first")
				o.runbook("WhippetCompactionFailing").inspect("cluster health", `orders/0 .* needs \d+ more bytes`)
				o.whippet("topic delete large")
			},
			"enlarge the disk": enlarge,
		}},
		{diagnosis.NodeProblem, "out of inodes", 1, func(o *operator) {
			o.Disks[1].SetInodes(400)
			o.whippet("topic create orders --partitions 125")
		}, remedies{
			"delete topics": func(o *operator) {
				o.section(fullDisk, "Delete topics, or enlarge the file system")
				o.whippet("topic delete orders")
			},
			"enlarge it": func(o *operator) { o.Disks[1].SetInodes(0) },
		}},
		{diagnosis.NodeProblem, "n3: the disk is full", 3, quarantineOnFullDisk, remedies{
			"#full-disk: Delete them only if the partition is online": func(o *operator) {
				o.expectOutput("cluster health", `Offline partitions +\| 0`)
				o.run("cluster scrub")
				o.Must(o.Disks[3].RemoveAll(path.Join(o.dirOfOrders(3), "damaged")))
			},
			"#full-disk: [remove it]": func(o *operator) {
				o.whippet("cluster remove-node n3")
				o.AwaitRemoved(3)
				o.whippet("topic create next")
			},
		}},
		{diagnosis.PartitionOffline, "orders/0 has no leader", 1, func(o *operator) {
			o.fillWithOrders("")
			log := o.segmentsOfOrders(1)[0]
			o.Kill(1)
			o.Disks[1].BreakSector(log, int64(len(o.ReadFile(1, log)))-1)
			o.Restart(1)
		}, remedies{"#full-disk: Otherwise only": func(o *operator) {
			o.finding.inspect("partition recover orders 0 --dry-run", "more free disk space")
			o.finding.inspect("partition recover", "more free disk space")
			o.run("topic delete")
		}}},
	}
}

// smallSegments have one large record each.
const smallSegments = "--set segment.bytes=1048576"

// useSmallDisk restarts a node, which then sizes its emergency space for that disk.
func (o *operator) useSmallDisk(node int) {
	o.Stop(node)
	o.Disks[node].SetCapacity(12<<20 + fleet.JournalBytes)
	o.restart(node)
}

func (o *operator) createOrders(flags string) {
	o.whippet("topic create orders --partitions 1 " + flags)
}

func (o *operator) fillWithOrders(flags string) {
	o.createOrders(flags)
	o.fillUp()
}

func (o *operator) fillUp() {
	o.useSmallDisk(1)
	o.Await("a refused record", func() bool { return o.sendLarge("orders") != nil })
}

// expectStillFull expects that retention, which runs every minute, frees nothing.
func (o *operator) expectStillFull() {
	o.T.Helper()
	time.Sleep(2 * time.Minute)
	o.expectOutput("cluster health", "the disk is full")
}

func (o *operator) dirOfOrders(node int) string {
	t := o.Running[1].Catalog().KafkaTopic("orders")
	return o.Only(node, fmt.Sprintf("streams/%d/topics/%d/partitions/0-*", t.Stream, t.ID))
}

func (o *operator) segmentsOfOrders(node int) []string {
	return o.Glob(node, strings.TrimPrefix(o.dirOfOrders(node), fleet.DataDir+"/")+"/*/*.log")
}

func fillWithOldRecords(o *operator) {
	o.fillWithOrders(smallSegments)
	o.passTime(25 * time.Hour)
	o.fillUp()
}

func fillBeforeConsumer(o *operator) {
	o.createOrders(smallSegments)
	o.produce("orders", "read")
	o.Must(o.Admin.StoreConsumerOffset(o.ctx, wire.SingleConsumer(wire.Name("reader")), "kafka", "orders", 0, 0))
	o.fillUp()
	o.whippet("topic alter-config orders --set retention.ms=1000")
	o.expectStillFull()
}

func fillBeforeQueue(o *operator) {
	o.createOrders(smallSegments)
	o.whippet("queue create orders q")
	o.fillUp()
	o.whippet("topic alter-config orders --set retention.ms=1000")
	o.expectStillFull()
}

func fillWhileStoreIsDown(o *operator) {
	o.createOrders(smallSegments + " --tiered")
	o.objects.Upload(o.Admin, "orders")
	o.objects.Shared.SetFaults(simstore.Faults{Down: true})
	o.fillUp()
}

// sendKeyed sends a large record that cannot be compressed.
func (o *operator) sendKeyed(key int) error {
	m := client.Message{Payload: make([]byte, 512<<10), Headers: wire.KeyHeaders(fmt.Append(nil, key), false)}
	_, _ = rand.NewChaCha8([32]byte{byte(key)}).Read(m.Payload)
	ctx, cancel := context.WithTimeout(o.ctx, 30*time.Second)
	defer cancel()
	_, err := o.Admin.Send(ctx, "kafka", "orders", wire.PartitionID(0), m)
	return err
}

func fillWithOneKey(o *operator) {
	o.createOrders("--set cleanup.policy=compact --set min.compaction.lag.ms=86400000")
	o.useSmallDisk(1)
	o.Await("a refused record", func() bool { return o.sendKeyed(0) != nil })
}

func leaveNoSpaceForCompaction(o *operator) {
	o.createOrders("--set cleanup.policy=compact")
	o.whippet("topic create large")
	for key := range 24 {
		o.Must(o.sendKeyed(key % 20))
		o.Must(o.sendLarge("large"))
	}
	o.Disks[1].SetCapacity(o.Disks[1].Used() + 1<<20)
	o.whippet("topic alter-config orders --set segment.ms=1000")
}

// quarantineOnFullDisk makes n3 set its log aside, without the space for a new copy.
func quarantineOnFullDisk(o *operator) {
	o.useSmallDisk(3)
	o.createOrders(smallSegments)
	for range 7 {
		o.Must(o.sendLarge("orders"))
	}
	o.Await("the replica on n3", func() bool { return len(o.segmentsOfOrders(3)) >= 7 })
	o.Stop(3)
	o.Must(o.Disks[3].Remove(o.segmentsOfOrders(3)[1]))
	o.Restart(3)
}

// writeBesideNode lets another program fill the disk, until stopClients.
func writeBesideNode(o *operator) {
	o.useSmallDisk(1)
	o.Must(o.Disks[1].MkdirAll("/other"))
	o.Must(vfs.ReplaceFile(o.Disks[1], "/other/old", make([]byte, 6<<20)))
	o.stopClients = o.repeat(15*time.Second, func(context.Context) {
		_ = vfs.ReplaceFile(o.Disks[1], fmt.Sprint("/other/", time.Now().Unix()), make([]byte, 4<<10))
	})
}
