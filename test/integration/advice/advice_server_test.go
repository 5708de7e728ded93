package advice

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
)

// nodeAdvice has the failures of nodes and disks.
func nodeAdvice() []adviceCase {
	stopThird := func(o *operator) { o.Stop(3) }
	startThird := func(o *operator) { o.Restart(3) }
	replaceThird := func(o *operator) {
		delete(o.Disks, 3)
		o.Restart(3)
	}
	return []adviceCase{
		{diagnosis.NoController, "no controller", 3, func(o *operator) {
			o.Stop(2)
			o.Stop(3)
		}, remedies{"Start a majority": func(o *operator) {
			o.runbook("WhippetNoMetadataLeader", "Restart them with their data directories")
			o.runbook("WhippetPartitionsWithoutPrimary", "lost quorum")
			o.Stop(1)
			o.Restart(1)
			o.await("the reason in the log", func() bool { return strings.Contains(o.machines.log.String(), "waiting for quorum") })
			o.section("#a-node-does-not-start", "`waiting for quorum` | Start the other nodes")
			o.Restart(2)
			o.await("a controller", func() bool { return len(o.findings(diagnosis.NoController)) == 0 })
			o.Restart(3)
		}}},
		{diagnosis.NodeDown, "n3 is unreachable", 3, stopThird, remedies{
			"Start the node": func(o *operator) {
				o.section("#troubleshoot").inspect("cluster health", "n3 is unreachable")
				o.runbook("WhippetDown", "restart it")
				o.runbook("WhippetHealthFailure").inspect("cluster health", "Start the node")
				startThird(o)
			},
			"To replace it": replaceThird,
		}},
		{diagnosis.UnderReplicated, "s.t/0", 3, stopThird, remedies{
			"Start the nodes that are down": func(o *operator) {
				o.inspect("cluster status", `n3 .*\| no `)
				o.Restart(3)
			},
			"WhippetUnderReplicated: remove it with `--dead`": func(o *operator) {
				o.inspect("cluster status", `n3 .*\| no `)
				o.whippet("cluster remove-node n3 --dead")
				o.monitor.forget(3)
				o.run("cluster moves")
			},
		}},
		{diagnosis.NodeProblem, "wait for n3", 3, cutPowerAndLoseThird, remedies{
			"start n3": func(o *operator) {
				o.runbook("WhippetReplicaBehind", "If they wait for a node that is down").inspect("cluster health", "start n3")
				startThird(o)
			},
			"if it is gone for good": func(o *operator) {
				o.run("cluster remove-node")
			},
		}},
		{diagnosis.NodeProblem, "a Kafka listener of the other nodes is missing", 3, func(o *operator) {
			o.restartWith(3, func(c *server.Config) { c.Kafka.Enabled = false })
		}, remedies{"check the kafka settings and the log, and restart the node": func(o *operator) {
			o.expectLog("lacks a Kafka listener", "listener=main")
			o.Stop(3)
			startThird(o)
		}}},
		{diagnosis.NodeProblem, "on n3: the replica has acknowledged records that its leader has lost", 3, func(o *operator) {
			o.rollBackAllButThird("streams", func(value string) { o.produce("s.t --partition 1", value) })
		}, remedies{"replace the node": func(o *operator) {
			o.Stop(3)
			replaceThird(o)
		}}},
		{diagnosis.NodeProblem, "n3: the node did not answer", 3, func(o *operator) {
			o.rollBackAllButThird(fleet.MetadataDir, func(name string) { o.whippet("stream create " + name) })
		}, remedies{"see its log": func(o *operator) {
			o.expectLog("on=3", "group=metadata", "replace the node")
			o.Stop(3)
			replaceThird(o)
		}}},
		{diagnosis.NodeProblem, "the replica on n3 may have the last copy", 3, loseSourceOfMove, remedies{
			"recover the partition": func(o *operator) {
				o.inspect("partition recover orders 0 --dry-run", "Kept: the copy on n3")
				o.run("partition recover")
				o.produce("orders", "third")
				o.expectOutput("topic consume orders --offset :end --format %o=%v,", "^0=first,1=second,1000000000=third,$")
			},
		}},
		{diagnosis.PartitionOffline, "s.t/", 3, func(o *operator) {
			o.setFactor(1)
			o.Stop(3)
		}, remedies{"Start n3": startThird}},
		{diagnosis.PartitionOffline, "s.t/1", 1, func(o *operator) { o.breakLogOfSecondPartition(1) }, remedies{
			"to see what a recovery would lose": func(o *operator) {
				o.section("#storage-errors", "Is a bad sector | [Recover the partition]")
				o.runbook("WhippetReplicaBroken", "If no replica of a partition starts")
				o.inspect("partition recover s.t 1 --dry-run", "Lost: ")
				o.run("partition recover")
			},
		}},
		{diagnosis.PartitionOffline, "__consumer_offsets/2", 3, breakCoordinatorAfterLostJournals, remedies{
			"partition recover": func(o *operator) {
				o.runbook("WhippetCoordinatorOffline", "recover it").inspect("cluster health", "__consumer_offsets/2")
				o.inspect("partition recover kafka __consumer_offsets 2 --dry-run", "n3 may have a better copy")
				o.forceRecovery("n3 may have a better copy")
				o.runOnce(o.ctx, "g", noLimit, 10*time.Second)
			},
		}},
		{diagnosis.NodeNotReady, "n3", 3, func(o *operator) {
			o.sendRecords(1)
			o.Stop(3)
			dir := path.Dir(path.Dir(o.logOfSecondPartition(3)))
			o.ReplaceWithFile(3, dir)
			o.undo = func() { o.Must(o.Disks[3].Remove(dir)) }
			o.Restart(3)
		}, remedies{"and the node's log": func(o *operator) {
			o.runbook("WhippetNotReady", "`/readyz` response gives the reason")
			o.expectReadiness(3, "fenced")
			o.inspect("cluster status", "n3.*fenced")
			o.Stop(3)
			replaceThird(o)
		}, "WhippetReplicaBroken: the replica then starts by itself": func(o *operator) {
			const logged = "partition could not be started"
			o.guide.saying(logged)
			o.expectLog("on=3", logged)
			o.undo()
		}}},
		{diagnosis.NodeCrashing, "3 times", 1, func(o *operator) {
			for range 3 {
				o.Kill(1)
				o.restart(1)
			}
		}, remedies{"check its memory limit": func(o *operator) {
			o.runbook("WhippetCrashLoop", "check its memory limit")
			o.Stop(1) // a changed limit needs a restart
			o.restart(1)
		}}},
		memoryAdvice(512<<20, "may be killed"),
		memoryAdvice(2<<30, "does not use the rest"),
	}
}

// layoutAdvice has the warnings about a cluster's configuration.
func layoutAdvice() []adviceCase {
	onMachine := func(name string) func(*server.Config) { return func(c *server.Config) { c.Machine = name } }
	return []adviceCase{
		{diagnosis.Certificate, "is valid only until", 1, func(o *operator) { o.useCertificate(24 * time.Hour) }, remedies{
			"renew": func(o *operator) {
				runbook := o.runbook("WhippetCertificateExpiring", "Replace the files; no restart is needed")
				o.renewCertificate(testca.OnlyUsage(x509.ExtKeyUsageServerAuth))
				o.awaitFinding(diagnosis.NodeProblem, "replace it before the node restarts")
				runbook.inspect("cluster health", "the new certificate of cluster.tls is refused")
				o.renewCertificate()
			},
		}},
		{diagnosis.NodeProblem, "has not been valid since", 1, func(o *operator) { o.useCertificate(time.Minute) }, remedies{
			"renew it": func(o *operator) { o.renewCertificate() },
		}},
		{diagnosis.SharedMachine, "runs n2 and n3", 3, func(o *operator) {
			for node := 2; node <= 3; node++ {
				o.restartWith(node, onMachine("a"))
				o.AwaitReady()
			}
		}, remedies{"its own machine": func(o *operator) { o.restartWith(3, onMachine("b")) }}},
		{diagnosis.TwoVoters, "both n1 and n2", 1, func(o *operator) {
			o.restartWith(1, fleet.First)
			o.Start(2, fleet.Joining(1), fleet.WithKafka)
		}, remedies{"Add a node": func(o *operator) { o.Start(3, fleet.Joining(1), fleet.WithKafka) }}},
		{diagnosis.TwoReplicas, "s.t", 3, func(o *operator) { o.setFactor(2) }, remedies{
			"To raise the factor": func(o *operator) { o.run("topic alter-config") },
		}},
		{diagnosis.OneReplica, "s.t", 3, func(o *operator) { o.setFactor(1) }, remedies{"To raise the factor": func(o *operator) {
			o.runbook("WhippetHealthWarning").inspect("cluster health", "--from-factor 1")
			o.run("topic alter-config")
		}}},
	}
}

// forceRecovery runs the finding's recovery, which gives a reason to hesitate and asks for a flag.
func (o *operator) forceRecovery(reason string) {
	o.T.Helper()
	o.inspect("partition recover", "(?s)"+reason+".*use --force")
	o.whippet(o.printedWith("partition recover") + " --force")
}

func (o *operator) setFactor(replicas int) {
	o.requestFactor(replicas)
	o.Await("the new factor", func() bool {
		for _, p := range o.Running[1].Catalog().KafkaTopic("s.t").Partitions {
			if p.Moving() || len(p.Members) != replicas {
				return false
			}
		}
		return true
	})
}

func cutPowerAndLoseThird(o *operator) {
	o.whippet("topic alter-config s.t --set write.caching=true")
	o.sendRecords(1)
	for node := 1; node <= 3; node++ {
		o.Kill(node)
		o.Disks[node] = o.Disks[node].RemountClone(1)
	}
	o.Restart(1)
	o.Restart(2)
}

// breakCoordinatorAfterLostJournals leaves two suspect replicas. They wait for the third, whose log is unreadable.
func breakCoordinatorAfterLostJournals(o *operator) {
	o.sendRecords(1)
	o.runOnce(o.ctx, "g", noLimit, time.Minute)
	for node := 1; node <= 2; node++ {
		o.Kill(node)
		o.Must(o.Disks[node].Remove(journalFile))
	}
	o.Stop(3)
	o.Disks[3].BreakSector(o.Only(3, "coordinators/2-*/*/*.log"), 0)
	for node := 1; node <= 3; node++ {
		o.Restart(node)
	}
	o.await("one offline coordinator", func() bool { return len(o.findings(diagnosis.PartitionOffline)) == 1 && o.health().OfflineCount == 1 })
}

func (o *operator) logOfSecondPartition(node int) string {
	return o.Only(node, "streams/*/topics/*/partitions/1-*/*/*.log")
}

// breakLogOfSecondPartition gives a log a bad sector that a start must read.
func (o *operator) breakLogOfSecondPartition(node int) {
	for range 100 {
		o.sendRecords(1)
	}
	o.Kill(node)
	log := o.logOfSecondPartition(node)
	o.Disks[node].BreakSector(log, int64(len(o.ReadFile(node, log)))-1)
	o.Restart(node)
}

// useCertificate restarts node 1 as a cluster of one, with a certificate for its peers.
func (o *operator) useCertificate(validFor time.Duration) {
	ca := testca.New(o.T, "root").Issue(pkix.Name{CommonName: "ca"}, testca.AsCA, testca.ValidBetween(-time.Hour, 400*24*time.Hour))
	cert := ca.Issue(pkix.Name{CommonName: "node"}, testca.ValidBetween(-300*24*time.Hour, validFor))
	o.renewCertificate = func(options ...func(*x509.Certificate)) {
		options = append(options, testca.ValidBetween(-time.Hour, 365*24*time.Hour))
		testca.RenewFiles(o.T, cert, ca.Issue(pkix.Name{CommonName: "node"}, options...))
	}
	o.restartWith(1, func(c *server.Config) {
		c.Cluster.Enabled = true
		c.Cluster.Secret = strings.Repeat("s", 32)
		c.Cluster.TLS = config.ClusterTLS{Enabled: true, CertFile: cert.CertFile, KeyFile: cert.KeyFile, CAFile: ca.CertFile}
	})
}

const journalFile = fleet.DataDir + "/" + journal.FileName

// rollBackAllButThird lets two nodes return with an old copy of a directory, and continue without n3, which alone has some changes.
func (o *operator) rollBackAllButThird(dir string, change func(name string)) {
	change("kept")
	old := map[int]*vfs.Mem{1: o.Disks[1].KillClone(), 2: o.Disks[2].KillClone()}
	for i := range 5 {
		change(fmt.Sprint("lost-", i))
	}
	o.Settle()
	o.Stop(3) // its checkpoint records that the entries are committed
	o.Kill(1)
	o.Kill(2)
	for node := 1; node <= 2; node++ {
		o.Disks[copyMachine] = old[node]
		o.Must(vfs.ReplaceFile(o.Disks[node], journalFile, o.ReadFile(copyMachine, journalFile)))
		o.CopyDirBetweenDisks(copyMachine, node, path.Join(fleet.DataDir, dir))
		o.Restart(node)
	}
	o.await("a controller", func() bool { return len(o.findings(diagnosis.NoController)) == 0 })
	for i := range 20 {
		change(fmt.Sprint("new-", i))
	}
	o.Restart(3)
	change("newer")
}

// createOn creates the topic orders, with one partition and one replica.
func (o *operator) createOn(node int) {
	o.whippet("topic create orders --partitions 1 --replication-factor 1")
	holder := int(o.Running[1].Catalog().KafkaTopic("orders").Partitions[0].Members[0]) + 1
	if holder != node {
		o.whippet(fmt.Sprintf("partition move orders 0 n%d n%d", holder, node))
	}
}

// loseSourceOfMove lets the source of a move return with an old disk. It is the only voter, and lacks the second record.
func loseSourceOfMove(o *operator) {
	o.createOn(2)
	o.produce("orders", "first")
	o.Stop(2)
	old := o.Disks[2].KillClone()
	o.Restart(2)
	o.AwaitReady()
	o.produce("orders", "second")
	source := o.dirOfOrders(2)
	var copied, refused atomic.Bool
	o.machines.breakDisk(3, func(op vfs.Op) error {
		copied.CompareAndSwap(false, strings.Contains(op.Name, "incoming-complete"))
		return nil
	})
	o.machines.breakDisk(2, func(op vfs.Op) error { // the source cannot log the promotion
		if !copied.Load() || op.Kind != vfs.OpWrite || !strings.HasPrefix(op.Name, source+"/") {
			return nil
		}
		refused.Store(true)
		return syscall.EIO
	})
	o.whippet("partition move orders 0 n2 n3 --no-wait")
	o.Await("the failure", refused.Load)
	o.Kill(2)
	o.machines.repairDisk(2)
	o.Disks[2] = old
	o.Restart(2)
}

// expectReadiness expects a reason in the response of a node's readiness probe.
func (o *operator) expectReadiness(node int, reason string) {
	o.T.Helper()
	status, body := o.call(http.MethodGet, "http://"+fleet.HostOf(node)+":3000/readyz", "")
	if status == http.StatusOK || !strings.Contains(body, reason) {
		o.T.Fatalf("/readyz of n%d: %d %s", node, status, body)
	}
}
