package advice

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

const corruptData = "#corrupt-data"

// diskAdvice has the disks that fail, hang or corrupt data.
func diskAdvice() []adviceCase {
	recoverWithoutThirdRecord := remedies{"partition recover orders 0": func(o *operator) {
		o.finding.inspect("partition recover orders 0 --dry-run", "except.* 2 to 2")
		o.finding.run("partition recover")
		o.expectOutput("topic consume orders --offset :end --format %o,", "^1,3,")
	}}
	return []adviceCase{
		{diagnosis.NodeProblem, "a storage error has stopped", 3, failWritesOfThird, remedies{
			"fix the disk or the limit on open files": func(o *operator) {
				const logged = "a group is fenced"
				o.runbook("WhippetReplicaBroken", logged, "the replica then starts by itself")
				o.section("#storage-errors", logged, "Fix the disk").inspect("cluster health", "input/output error")
				o.expectLog(logged, "input/output error")
				o.machines.repairDisk(3)
			},
		}},
		{diagnosis.NodeProblem, "its log is unreadable", 1, restartWithUnreadableLog, remedies{
			"mount the volume again or reboot": func(o *operator) {
				o.section("#storage-errors", "Stop the node, and mount the volume again or reboot")
				o.Stop(1)
				o.machines.repairDisk(1)
				o.Disks[1] = o.Disks[1].RemountClone(1)
				o.restart(1)
				o.expectOutput("topic consume orders --offset :end --format %o,", "^0,1,2,")
			},
		}},
		{diagnosis.NodeProblem, "the disk hangs", 3, func(o *operator) {
			o.delayDisk(3, time.Hour)
			o.load(o.Admin, 1)
		}, remedies{
			"check it": func(o *operator) {
				o.runbook("WhippetDiskStalled", "Check the disk")
				o.section("#slow-or-hung-disk", "If the disk recovers, the node catches up by itself")
				o.undo()
			},
			"replace the node": func(o *operator) {
				o.Kill(3)
				o.undo()
				delete(o.Disks, 3)
				o.Restart(3)
			},
		}},
		{diagnosis.NodeProblem, "compaction is failing", 1, func(o *operator) {
			o.createOrders("--set cleanup.policy=compact")
			for key := range 6 {
				o.Must(o.sendKeyed(key % 3))
			}
			o.Stop(1) // empties the cache
			o.restart(1)
			o.failOperations(1, vfs.OpRead, o.dirOfOrders(1))
			o.whippet("topic alter-config orders --set segment.ms=1000")
		}, remedies{`see "compaction failed" in the node's log`: func(o *operator) {
			o.expectLog("compaction failed", "input/output error")
			o.machines.repairDisk(1)
		}}},
		{noFinding, "slow flushes", 1, writeToSlowDisk, remedies{"WhippetSlowFlushes: Another process is using the disk": func(o *operator) {
			o.runbook("WhippetSlowSends", "Check `WhippetSlowFlushes`")
			o.runbook("WhippetSlowKafkaProduce", "The causes are those of `WhippetSlowSends`")
			o.undo()
		}}},
		{noFinding, "corruption with an intact copy", 1, func(o *operator) {
			o.Must(o.objects.CreateTiered(o.Admin, "orders"))
			o.objects.Upload(o.Admin, "orders")
			o.FlipBits(1, o.segmentsOfOrders(1)[0], 500_000, 1)
		}, remedies{"#corrupt-data: To check a suspect disk sooner": func(o *operator) {
			o.run("cluster scrub")
			o.runbook("WhippetSegmentsRepaired", "its log names the files")
			o.expectLog("repaired", path.Base(o.segmentsOfOrders(1)[0]))
			o.run("cluster scrub --rate")
			o.run("cluster scrub --status")
			o.whippet("topic consume orders --num 2")
		}}},
		{diagnosis.NodeProblem, "its repair is being retried", 3, corruptTwoCopiesWithoutThird, remedies{
			"see the node's log": func(o *operator) {
				o.section(corruptData, "Fix the cause in the node's log, such as a stopped replica")
				o.expectLog("level=ERROR", "repair")
				o.Restart(3)
			},
		}},
		{diagnosis.NodeProblem, "at offsets 1 to 1, and has no intact copy", 1, corruptOnlyCopy, remedies{
			"#corrupt-data: past the range, and let retention delete it": func(o *operator) {
				o.inspect("cluster health", "orders/0 on n1.*offsets 1 to 1")
				o.runbook("WhippetSegmentsDamaged").inspect("cluster health", "is corrupt")
				o.whippet("group seek g --topic orders:0 --to-offset 2")
				o.expectNextOffset(2, kgo.ConsumeTopics("orders"))
				o.whippet("topic alter-config orders --set retention.ms=60000")
			},
			"#corrupt-data: With one replica or no leader, or if health says so, [recover the partition]": func(o *operator) {
				o.finding.inspect("partition recover orders 0 --dry-run", "except 1")
				o.finding.run("partition recover")
				o.expectOutput("topic consume orders --offset :end --format %o,", "^0,2,")
			},
		}},
		{diagnosis.NodeProblem, "has no intact copy", 3, corruptLastOfThreeCopies, recoverWithoutThirdRecord},
		{diagnosis.NodeProblem, "at offsets 2 to 2, and has no intact copy", 3, replaceFollowersOfCorruptLeader, recoverWithoutThirdRecord},
		{diagnosis.NodeProblem, "2 to 2, and has no intact copy", 3, corruptLeaderAheadOfFollowers, recoverWithoutThirdRecord},
		{diagnosis.NodeProblem, "to 2, and has no intact copy", 3, corruptLeaderBesideDeadNode, recoverWithoutThirdRecord},
		{diagnosis.NodeProblem, "aborted transactions at offsets 1 to 2048", 1, recoverWithoutAbortIndex, remedies{
			"move the consumers past them": func(o *operator) {
				o.expectNextOffset(0, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadUncommitted()))
				o.expectOutput("topic consume orders --offset 2049:end --format %v,", "^later,")
				o.finding.saying("together with all earlier records").run("topic trim-prefix")
				o.expectOutput("topic consume orders --offset :end --format %v,", "^later,")
			},
		}},
		{diagnosis.NodeProblem, "has lost the list of aborted transactions", 1, recoverCompactedWithoutAbortIndex, remedies{
			"To delete them now": func(o *operator) {
				o.finding.run("topic update")
				o.finding.run("topic alter-config orders --set retention.ms")
				time.Sleep(5 * time.Minute) // retention runs meanwhile
				o.finding.run("topic trim-prefix")
				o.finding.run("topic alter-config orders --set cleanup.policy")
				o.expectOutput("topic describe orders", `cleanup.policy[ |]+compact `)
				o.expectOutput("topic consume orders --offset :end --format %v,", "^later,")
			},
		}},
	}
}

// failOperations fails a kind of operation below a directory.
func (o *operator) failOperations(node int, kind vfs.OpKind, dir string) {
	o.machines.breakDisk(node, func(op vfs.Op) error {
		if op.Kind == kind && strings.HasPrefix(op.Name, dir) {
			return syscall.EIO
		}
		return nil
	})
}

// restartWithUnreadableLog fails the reads of a log, as ext4 does after a failed flush.
func restartWithUnreadableLog(o *operator) {
	o.createOrders("")
	for key := range 3 {
		o.Must(o.sendKeyed(key))
	}
	o.Stop(1) // flushes them
	o.restart(1)
	o.Must(o.sendKeyed(3))
	file := o.segmentsOfOrders(1)[0]
	o.Kill(1)
	o.machines.breakDisk(1, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && op.Name == file && op.Off+int64(op.Len) > record.SegmentHeaderSize {
			return syscall.EIO
		}
		return nil
	})
	o.Start(1, fleet.Standalone, fleet.WithKafka)
}

func failWritesOfThird(o *operator) {
	o.failOperations(3, vfs.OpWrite, path.Dir(o.logOfSecondPartition(3)))
	o.load(o.Admin, 1)
}

// delayDisk delays the flushes of logs and of the probe until undo. Other files are used under mutexes, which stop the virtual time.
func (o *operator) delayDisk(node int, delay time.Duration) {
	faulty, repair := context.WithCancel(o.ctx)
	o.undo = repair
	o.machines.breakDisk(node, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && (path.Ext(op.Name) == ".log" || slices.Contains([]string{nodedir.ProbeName, "journal"}, path.Base(op.Name))) {
			clock.Sleep(faulty, delay)
		}
		return nil
	})
}

func writeToSlowDisk(o *operator) {
	o.MustReply(o.Admin.CreateTopic(o.ctx, "s", "persisted", client.TopicConfig{Persisted: true}))
	o.delayDisk(1, 2*time.Second)
	p := o.Producer(1)
	o.repeat(30*time.Second, func(ctx context.Context) {
		_, _ = o.Admin.Send(ctx, "s", "persisted", wire.PartitionID(0), client.Message{Payload: []byte("a")})
		p.ProduceSync(ctx, &kgo.Record{Topic: "s.persisted"})
	})
}

// corruptSecondRecord lets a scrub find that the second record of orders is corrupt on some nodes.
func (o *operator) corruptSecondRecord(nodes ...int) {
	for _, node := range nodes {
		o.FlipBits(node, o.segmentsOfOrders(node)[1], 500_000, 1)
	}
	o.try("cluster scrub")
}

func (o *operator) writeThreeSegments() {
	o.createOrders(smallSegments)
	for range 3 {
		o.Must(o.sendLarge("orders"))
	}
	for node := range o.Running {
		o.Await("the segments", func() bool { return len(o.segmentsOfOrders(node)) >= 3 })
	}
}

func corruptOnlyCopy(o *operator) {
	o.writeThreeSegments()
	o.corruptSecondRecord(1)
}

// writeTrimmedLog leaves offsets 1 to 3 in a segment each. A new disk needs a snapshot of them.
func (o *operator) writeTrimmedLog() {
	for range 4 {
		o.Must(o.sendLarge("orders"))
	}
	o.whippet("topic trim-prefix orders --offset 1 --partitions 0 --yes")
	for node := range o.Running {
		o.await("the deletion of a segment", func() bool { return !strings.HasSuffix(o.segmentsOfOrders(node)[0], "0.log") })
	}
}

func (o *operator) preferredLeaderOfOrders() int {
	return int(o.Running[1].Catalog().KafkaTopic("orders").Partitions[0].Preferred) + 1
}

func (o *operator) replaceFollowerOfCorruptLeader(node int) {
	o.Wipe(node)
	o.Restart(node)
	o.await("the rest of the node", func() bool { return o.Running[node].Condition() == "1 suspect" })
}

// replaceFollowersOfCorruptLeader leaves a leader that has served, and cannot commit any more.
func replaceFollowersOfCorruptLeader(o *operator) {
	o.createOrders(smallSegments)
	o.writeTrimmedLog()
	leader := o.preferredLeaderOfOrders()
	for node := range o.Running {
		o.FlipBits(node, o.segmentsOfOrders(node)[1], 500_000, 1)
	}
	o.replaceFollowerOfCorruptLeader(leader%3 + 1)
	o.replaceFollowerOfCorruptLeader((leader+1)%3 + 1)
}

// corruptLeaderAheadOfFollowers is the same with one empty follower, and one whose log ends before the corrupt record.
func corruptLeaderAheadOfFollowers(o *operator) {
	o.replaceFollowerOfCorruptLeader(o.corruptWhatAFollowerLacks())
}

// corruptLeaderBesideDeadNode is the same with a dead node instead of the empty follower.
func corruptLeaderBesideDeadNode(o *operator) {
	dead := o.corruptWhatAFollowerLacks()
	id := o.Running[dead].Self
	o.Stop(dead)
	for _, node := range o.Running {
		o.Await("the silence of the dead node", func() bool { return !node.Mesh.Node(id).Responds() })
	}
	o.whippet(fmt.Sprintf("cluster remove-node n%d --dead --no-wait", dead))
	o.monitor.forget(dead)
}

// corruptWhatAFollowerLacks returns the other follower, which is in sync.
func (o *operator) corruptWhatAFollowerLacks() int {
	o.createOrders(smallSegments)
	o.Settle()
	behind := o.preferredLeaderOfOrders()%3 + 1
	o.Stop(behind)
	o.writeTrimmedLog()
	for node := range o.Running {
		o.FlipBits(node, o.segmentsOfOrders(node)[1], 500_000, 1)
	}
	o.Restart(behind)
	return behind%3 + 1
}

// corruptLastOfThreeCopies leaves a leader that cannot commit its first entry, because the new disks refuse its corrupt segment.
func corruptLastOfThreeCopies(o *operator) {
	o.createOrders(smallSegments)
	o.writeTrimmedLog()
	o.Stop(3)
	o.FlipBits(3, o.segmentsOfOrders(3)[1], 500_000, 1)
	o.Wipe(1, 2)
	for node := 3; node >= 1; node-- {
		o.Restart(node)
	}
}

func recoverWithoutAbortIndex(o *operator) {
	o.createOrders("")
	o.loseAbortIndex()
}

// recoverCompactedWithoutAbortIndex gives the topic limits that only its cleanup policy keeps from deleting records.
func recoverCompactedWithoutAbortIndex(o *operator) {
	o.createOrders("--set retention.ms=60000")
	o.whippet("topic update orders --max-topic-size 1GiB")
	o.whippet("topic alter-config orders --set cleanup.policy=compact")
	o.loseAbortIndex()
}

// loseAbortIndex aborts so many transactions that a record of 24 KiB lists the older half, and loses that record in a recovery.
func (o *operator) loseAbortIndex() {
	p := o.Producer(1, kgo.TransactionalID("billing"))
	plain := o.Producer(1)
	send := func(c *kgo.Client, value string) {
		o.Must(c.ProduceSync(o.ctx, &kgo.Record{Topic: "orders", Key: []byte(value), Value: []byte(value)}).FirstErr())
	}
	abort := func() {
		o.Must(p.BeginTransaction())
		send(p, "aborted")
		o.Must(p.EndTransaction(o.ctx, kgo.TryAbort))
	}
	send(plain, "earlier")
	for range 2047 {
		abort()
	}
	file := o.segmentsOfOrders(1)[0]
	withinIndex := len(o.ReadFile(1, file)) + 12<<10
	abort()
	o.Await("the index record", func() bool { return len(o.ReadFile(1, file)) > withinIndex })
	send(plain, "later")
	o.Stop(1)
	o.FlipBits(1, file, int64(withinIndex), 1)
	o.restart(1)
	o.whippet("partition recover orders 0")
	o.expectOutput("topic consume orders --offset 1:end", "could not be read")
}

func corruptTwoCopiesWithoutThird(o *operator) {
	o.writeThreeSegments()
	o.Stop(3)
	o.corruptSecondRecord(1, 2)
}
