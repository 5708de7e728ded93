package cluster

import (
	"context"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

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
	web := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return o.Dialer()(ctx, to) },
	}}
	request, err := http.NewRequestWithContext(o.ctx, method, "http://iggy:iggy@"+fleet.HostOf(1)+":8081"+path, strings.NewReader(body))
	o.Must(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := web.Do(request)
	o.Must(err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		o.T.Fatalf("%s %s: %s", method, path, response.Status)
	}
}
