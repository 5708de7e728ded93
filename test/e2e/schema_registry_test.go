package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/ops/bench"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// registryBench uses the schema registry of one node of three.
type registryBench struct {
	t       *testing.T
	cluster *harness.Cluster
	web     http.Client
	address string
	count   int // of registered schemas
}

func TestSchemaRegistryTargets(t *testing.T) {
	harness.RequireFullLoad(t, "it registers 10,000 schemas")
	b := &registryBench{t: t, address: testport.Reserve(t), web: http.Client{Transport: new(http.Transport), Timeout: time.Minute}}
	defer b.web.CloseIdleConnections()
	b.cluster = harness.New(t, harness.Options{Nodes: 3, Heartbeat: harness.StableHeartbeat, Set: map[string]string{
		"schema_registry.address": `"127.0.0.1:0"`,
	}})
	b.restart(b.address)
	for _, size := range []int{1000, 10_000} {
		const samples = 300
		for b.count < size-samples {
			b.register()
		}
		registration := medianOf(samples, func(int) { b.register() })
		lookup := medianOf(size, func(i int) { b.call("GET", fmt.Sprint("/schemas/ids/", i+1), nil) })

		b.restart("")
		without := b.residentMB()
		b.restart(b.address)
		ready := medianOf(1, func(int) { b.call("GET", fmt.Sprint("/schemas/ids/", size), nil) })
		replayed := b.residentMB() - without
		first := medianOf(1, func(int) { b.register() })
		b.register() // one of each format
		b.register()
		memory := b.residentMB() - without

		t.Logf("%d schemas: ready after %v; memory +%d MB when ready, +%d MB after writes; look-up %v; registration %v, "+
			"the first after a restart %v; %s", size, ready, replayed, memory, lookup, registration, first, b.call("GET", "/status", nil))
		if ready > time.Second || max(replayed, memory) > 50 || lookup > time.Millisecond || registration > 50*time.Millisecond {
			speed.Missed(t, "want at most 1 s until ready, 50 MB, 1 ms for a look-up and 50 ms for a registration")
		}
	}
}

func medianOf(count int, run func(i int)) time.Duration {
	took := make([]time.Duration, count)
	for i := range took {
		began := time.Now()
		run(i)
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[count/2].Round(time.Microsecond)
}

func (b *registryBench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// restart returns once the node can read the registry's topic, if that exists.
func (b *registryBench) restart(address string) {
	n := b.cluster.Node(0)
	b.must(n.Stop(b.t.Context()))
	n.Set = map[string]string{"schema_registry.address": strconv.Quote(address)}
	b.must(n.Start())
	poller := testwait.Poller{MinPause: 5 * time.Millisecond, MaxPause: 5 * time.Millisecond}
	b.must(poller.Until(b.t.Context(), time.Minute, "a readable topic", func(ctx context.Context) error {
		if b.count == 0 {
			return b.cluster.WaitReady(ctx, time.Minute)
		}
		return n.Call(ctx, &wire.PollMessages{
			Consumer: wire.SingleConsumer(wire.ID(0)), Stream: wire.Name("kafka"), Topic: wire.Name("_schemas"),
			Partition: wire.SomePartition(0), Strategy: wire.FromLast(), Count: 1,
		}, new(wire.PolledMessages))
	}))
}

func (b *registryBench) residentMB() int {
	usage, err := bench.ReadUsage(b.cluster.Node(0).PID())
	if err != nil {
		b.t.Skip("the memory of a process is measured on Linux:", err)
	}
	return int(usage.Resident / 1e6)
}

func (b *registryBench) call(method, path string, body []byte) []byte {
	q, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+b.address+path, bytes.NewReader(body))
	b.must(err)
	q.SetBasicAuth(harness.Username, harness.Password)
	response, err := b.web.Do(q)
	b.must(err)
	defer func() { _ = response.Body.Close() }()
	reply, err := io.ReadAll(response.Body)
	if b.must(err); response.StatusCode != http.StatusOK {
		b.t.Fatalf("%s %s: %s", method, path, reply)
	}
	return reply
}

// register adds a schema of 15 to 19 fields. The formats take turns, and each subject gets five versions.
func (b *registryBench) register() {
	form := []struct{ kind, whole, field, separator string }{
		{"AVRO", `{"type":"record","name":"%s","fields":[%s]}`, `{"name":"attribute_%d","type":["null","string"],"default":null}`, ","},
		{"PROTOBUF", `syntax = "proto3"; message %s { %s }`, `optional string attribute_%d = %[1]d;`, "\n"},
		{"JSON", `{"title":"%s","type":"object","additionalProperties":false,"properties":{%s}}`, `"attribute_%d":{"type":"string"}`, ","},
	}[b.count%3]
	subject, fields := fmt.Sprint(form.kind, b.count/15), make([]string, 15+b.count/3%5)
	for i := range fields {
		fields[i] = fmt.Sprintf(form.field, i+1)
	}
	text := fmt.Sprintf(form.whole, subject, strings.Join(fields, form.separator))
	body, err := json.Marshal(map[string]string{"schemaType": form.kind, "schema": text})
	b.must(err)
	b.call("POST", "/subjects/"+subject+"/versions", body)
	b.count++
}
