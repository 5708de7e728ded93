package advice

import (
	"context"
	"crypto/x509/pkix"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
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
			o.Restart(2)
			o.await("a controller", func() bool { return len(o.findings(diagnosis.NoController)) == 0 })
			o.Restart(3)
		}}},
		{diagnosis.NodeDown, "n3 is unreachable", 3, stopThird, remedies{"Start the node": startThird, "To replace it": replaceThird}},
		{diagnosis.UnderReplicated, "s.t/0", 3, stopThird, remedies{"Start the nodes that are down": func(o *operator) {
			o.inspect("cluster status", `n3 .*\| no `)
			o.Restart(3)
		}}},
		{diagnosis.NodeProblem, "wait for n3", 3, cutPowerAndLoseThird, remedies{
			"start n3": startThird,
			"if it is gone for good": func(o *operator) {
				o.Start(4, fleet.Joining(1), fleet.WithKafka) // without a third node, the partitions stay under-replicated
				o.run("cluster remove-node")
			},
		}},
		{diagnosis.NodeProblem, "the disk is full", 1, fillDisk, remedies{"free space": func(o *operator) { o.whippet("topic delete large") }}},
		{diagnosis.PartitionOffline, "s.t/", 3, func(o *operator) {
			o.setFactor(1)
			o.Stop(3)
		}, remedies{"Start n3": startThird}},
		{diagnosis.PartitionOffline, "s.t/1", 1, func(o *operator) { o.breakLogOfSecondPartition(1) }, remedies{
			"to see what a recovery would lose": func(o *operator) {
				o.inspect("partition recover", "Lost: ")
				o.runRecovery()
			},
		}},
		{diagnosis.PartitionOffline, "__consumer_offsets/2", 3, breakCoordinatorAfterPowerFailure, remedies{
			"partition recover": func(o *operator) {
				o.inspect("partition recover", "n3 may have a better copy")
				_, _, refusal := o.try(o.printedWith("partition recover", "--dry-run", ""))
				if !strings.Contains(refusal, "use --force") {
					o.T.Errorf("the recovery says: %s", refusal)
				}
				o.runRecovery("--force")
				o.runOnce(o.ctx, "g", noLimit, 10*time.Second)
			},
		}},
		{diagnosis.NodeNotReady, "n3", 3, func(o *operator) {
			o.sendRecords(1)
			o.Stop(3)
			o.ReplaceWithFile(3, path.Dir(path.Dir(o.logOfSecondPartition(3))))
			o.Restart(3)
		}, remedies{"and the node's log": func(o *operator) {
			o.inspect("cluster status", "n3.*fenced")
			o.Stop(3)
			replaceThird(o)
		}}},
		{diagnosis.NodeCrashing, "3 times", 1, func(o *operator) {
			for range 3 {
				o.Kill(1)
				o.restart(1)
			}
		}, remedies{"check its memory limit": func(o *operator) {
			o.Stop(1) // a changed limit needs a restart
			o.restart(1)
		}}},
		{diagnosis.DiskFilling, "Growing most: s.t", 1, func(o *operator) {
			o.Disks[1].SetCapacity(1 << 30)
			o.load(o.Admin, 10_000)
		}, remedies{
			"Enlarge the disk":     func(o *operator) { o.Disks[1].SetCapacity(1 << 40) },
			"limit each partition": func(o *operator) { o.run("topic alter-config", "SIZE", "50MB") },
		}},
	}
}

// layoutAdvice has the warnings about a cluster's configuration.
func layoutAdvice() []adviceCase {
	onMachine := func(name string) func(*server.Config) { return func(c *server.Config) { c.Machine = name } }
	raise := remedies{"To raise the factor": func(o *operator) { o.run("topic alter-config") }}
	return []adviceCase{
		{diagnosis.Certificate, "is valid only until", 1, func(o *operator) { o.useCertificate(24 * time.Hour) }, remedies{
			"renew": func(o *operator) { o.useCertificate(365 * 24 * time.Hour) },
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
		{diagnosis.TwoReplicas, "s.t", 3, func(o *operator) { o.setFactor(2) }, raise},
		{diagnosis.OneReplica, "s.t", 3, func(o *operator) { o.setFactor(1) }, raise},
	}
}

// runRecovery runs the command that follows the dry run.
func (o *operator) runRecovery(flags ...string) {
	o.T.Helper()
	line := o.printed[len(o.printed)-1]
	o.ran[line] = true
	o.whippet(line + " " + strings.Join(flags, " "))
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
	o.sendRecords(1)
	for node := 1; node <= 3; node++ {
		o.Kill(node)
		o.Disks[node] = o.Disks[node].RemountClone(1)
	}
	o.Restart(1)
	o.Restart(2)
}

// breakCoordinatorAfterPowerFailure leaves two suspect replicas. They wait for the third, whose log is unreadable.
func breakCoordinatorAfterPowerFailure(o *operator) {
	o.sendRecords(1)
	o.runOnce(o.ctx, "g", noLimit, time.Minute)
	for node := 1; node <= 3; node++ {
		o.Kill(node)
		o.Disks[node] = o.Disks[node].RemountClone(1)
	}
	o.Disks[3].BreakSector(o.Only(3, "coordinators/2-*/*/*.log"), 0)
	for node := 1; node <= 3; node++ {
		o.Restart(node)
	}
	o.await("one offline coordinator", func() bool { return len(o.findings(diagnosis.PartitionOffline)) == 1 && o.health().OfflineCount == 1 })
}

func fillDisk(o *operator) {
	o.Disks[1].SetCapacity(o.Disks[1].Used() + 40<<20)
	o.whippet("topic create large")
	o.Await("a refused record", func() bool {
		return o.sendLarge("kafka", "large") != nil
	})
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
	o.restartWith(1, func(c *server.Config) {
		c.Cluster.Enabled = true
		c.Cluster.Secret = strings.Repeat("s", 32)
		c.Cluster.TLS = config.ClusterTLS{Enabled: true, CertFile: cert.CertFile, KeyFile: cert.KeyFile, CAFile: ca.CertFile}
	})
}

// serviceAdvice has the problems of mirrors, restores, the schema registry and tiered storage.
func serviceAdvice() []adviceCase {
	return []adviceCase{
		{diagnosis.MirrorStopped, "is paused", 1, func(o *operator) {
			o.startMirror()
			o.whippet("mirror pause m")
		}, remedies{"mirror resume": func(o *operator) {
			o.run("mirror resume")
			o.expectMirroring()
		}}},
		{diagnosis.MirrorStopped, "truncated", 1, func(o *operator) {
			o.startMirror()
			o.source.Log.LoseTail(1)
		}, remedies{
			"To copy it again": func(o *operator) {
				o.run("topic delete")
				o.expectMirroring()
			},
			"To keep this copy": func(o *operator) {
				o.run("mirror failover")
				o.Must(o.sendLarge("kafka", "t"))
			},
		}},
		{diagnosis.MirrorStopped, "deleted", 1, func(o *operator) {
			o.startMirror()
			o.source.Source.DeleteTopic("t")
		}, remedies{"To keep this copy": func(o *operator) {
			o.run("mirror failover")
			o.whippet("topic consume t --num 2")
		}}},
		{diagnosis.MirrorStopped, "a tombstone may have been missed", 1, missTombstone, remedies{
			"To copy it again": func(o *operator) {
				o.run("topic delete")
				o.expectMirroring()
			},
			"To continue": func(o *operator) {
				o.run("mirror resume")
				o.expectMirroring()
			},
		}},
		{diagnosis.MirrorStopped, "not in sync", 1, func(o *operator) {
			o.startMirror()
			o.source.Source.Intercept(failFetches)
		}, remedies{"shows the cause": func(o *operator) {
			o.inspect("mirror status", kerr.UnknownServerError.Message)
			o.source.Source.Intercept(nil)
			o.expectMirroring()
		}}},
		{diagnosis.UnfinishedRestore, "Topic orders", 1, interruptRestore, remedies{
			"repeat its command": func(o *operator) {
				o.renameLargestFile(func(name string) string { return strings.TrimSuffix(name, ".moved") })
				o.whippet("backup restore --topic orders " + o.dir)
				o.Must(o.sendLarge("kafka", "orders"))
			},
			"topic delete": func(o *operator) { o.run("topic delete") },
		}},
		{diagnosis.SchemaRegistry, "IMPORT mode", 1, func(o *operator) {
			o.restartWith(1, func(c *server.Config) { c.SchemaRegistry.Address = fleet.HostOf(1) + ":8081" })
			o.callRegistry(http.MethodPut, "/mode", `{"mode":"IMPORT"}`)
		}, remedies{`send {"mode":"READWRITE"} to PUT /mode`: func(o *operator) {
			o.callRegistry(http.MethodPut, "/mode", `{"mode":"READWRITE"}`)
			o.callRegistry(http.MethodPost, "/subjects/s/versions", `{"schema":"\"int\""}`)
		}}},
		{diagnosis.Tiering, "Uploads of archive", 1, func(o *operator) {
			o.Must(o.objects.CreateTiered(o.Admin, "archive"))
			o.objects.Upload(o.Admin, "archive")
			o.objects.Shared.SetFaults(simstore.Faults{Down: true})
			for range 2 {
				o.Must(o.sendLarge("kafka", "archive"))
			}
		}, remedies{"shows the cause": func(o *operator) {
			o.inspect("tier status", "simulated store failure")
			o.objects.Shared.SetFaults(simstore.Faults{})
		}}},
		{diagnosis.Tiering, "has claimed the object store", 1, func(o *operator) {
			o.Must(o.objects.CreateTiered(o.Admin, "archive"))
			o.objects.Upload(o.Admin, "archive")
			o.Disks[2] = o.Disks[1].KillClone()
			o.Start(2)
		}, remedies{"Stop the copy": func(o *operator) {
			o.Stop(2)
			o.run("tier claim")
		}}},
	}
}

func (o *operator) sendLarge(stream, topic string) error {
	ctx, cancel := context.WithTimeout(o.ctx, 30*time.Second)
	defer cancel()
	_, err := o.Admin.Send(ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: make([]byte, 1<<20)})
	return err
}

// startMirror copies the topic t.
func (o *operator) startMirror(configs ...string) {
	o.source = fleet.ScriptedMirror{MirrorFixture: o.MirrorFixture, Source: sourcetest.Start(o.Listen(fleet.SourceMachine, 9092))}
	o.T.Cleanup(o.source.Source.Close)
	o.source.Source.CreateTopic("t", 1, configs...)
	o.source.Log = o.source.Source.Partition("t", 0)
	o.source.Append("a", "b")
	o.source.CopyAll()
}

func (o *operator) expectMirroring() {
	o.source.Append("copied")
	o.await("the new record", func() bool {
		_, stdout, _ := o.try("topic consume t --offset :end")
		return strings.Contains(stdout, "copied")
	})
}

func missTombstone(o *operator) {
	o.startMirror("cleanup.policy=compact", "delete.retention.ms=10000")
	o.source.Unobserved(func() {
		o.source.Log.Append(sourcetest.Record{Key: "a"})
		o.source.Append("c")
		for range 2 {
			o.source.Log.Compact(10 * time.Second)
			time.Sleep(time.Minute) // the tombstone expires
		}
	})
}

func failFetches(req kmsg.Request) kmsg.Response {
	fetch, isFetch := req.(*kmsg.FetchRequest)
	if !isFetch {
		return nil
	}
	return &kmsg.FetchResponse{Version: fetch.Version, ErrorCode: kerr.UnknownServerError.Code}
}

// interruptRestore restores a topic from a backup whose records are out of reach.
func interruptRestore(o *operator) {
	o.dir = o.T.TempDir()
	o.whippet("topic create orders")
	o.Must(o.sendLarge("kafka", "orders"))
	o.whippet("backup create " + o.dir)
	o.whippet("topic delete orders")
	o.renameLargestFile(func(name string) string { return name + ".moved" })
	code, stdout, _ := o.try("backup restore --topic orders " + o.dir)
	if code == 0 {
		o.T.Fatalf("the restore has succeeded: %s", stdout)
	}
}

func (o *operator) renameLargestFile(rename func(string) string) {
	var largest string
	var size int64
	o.Must(filepath.Walk(o.dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && info.Size() > size {
			largest = name
			size = info.Size()
		}
		return err
	}))
	o.Must(os.Rename(largest, rename(largest)))
}

func (o *operator) callRegistry(method, path, body string) {
	o.T.Helper()
	request, err := http.NewRequestWithContext(o.ctx, method, "http://iggy:iggy@"+fleet.HostOf(1)+":8081"+path, strings.NewReader(body))
	o.Must(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := webClient(o.MirrorFixture.Fleet).Do(request)
	o.Must(err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		o.T.Fatalf("%s %s: %s", method, path, response.Status)
	}
}
