package server

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/wire"
)

func startRegistries(f *fleet, count int) {
	for i := 1; i <= count; i++ {
		f.start(i, founder(i, count), withRegistry)
	}
	f.settle()
}

// configureTopic changes the registry's topic as root, or creates it.
func (r registryClient) configureTopic(configs string) {
	r.f.t.Helper()
	q := wire.ConfigureKafkaTopic{Name: "_schemas", Configs: parseChanges(configs)}
	if r.f.running[1].Catalog().KafkaTopic(q.Name) == nil {
		q.Create, q.PartitionsCount = true, 1
	}
	r.must(errorOf(r.f.connect(1).ConfigureKafkaTopic(r.f.t.Context(), q)))
}

// registerFixed registers a schema that depends on a number, and returns its id, or 0.
func (r registryClient) registerFixed(n int) (id int, reply string) {
	var registered struct{ ID int }
	reply = r.call(fmt.Sprintf(`POST /subjects/s%d/versions {"schema":"{\"type\":\"fixed\",\"name\":\"F%[1]d_\",\"size\":1}"}`, n))
	_ = json.Unmarshal([]byte(reply), &registered)
	return registered.ID, reply
}

func (r registryClient) wantSkip() {
	r.f.t.Helper()
	if id, reply := r.registerFixed(0); id <= 10_000 {
		r.f.t.Errorf("got %s, want an id above 10,000", reply)
	}
}

// With four nodes, one has no replica of the topic.
func TestRegistryWritersOnAllNodesGetDistinctIDs(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		startRegistries(f, 4)
		ids := make([]int, 24)
		var writers sync.WaitGroup
		for n := range ids {
			writers.Go(func() {
				id, reply := registryOn(f, n%4+1).registerFixed(n)
				for attempt := 0; testrace.Enabled && id == 0 && attempt < 10; attempt++ { // on the real clock, a request may time out
					id, reply = registryOn(f, n%4+1).registerFixed(n)
				}
				got := registryOn(f, (n+1)%4+1).call(fmt.Sprint("GET /schemas/ids/", id))
				if ids[n] = id; !strings.Contains(got, fmt.Sprintf("F%d_", n)) && (!testrace.Enabled || !strings.HasPrefix(got, "503")) {
					t.Errorf("registered %s, but another node has %s", reply, got)
				}
			})
		}
		writers.Wait()
		if slices.Sort(ids); ids[0] == 0 || len(slices.Compact(slices.Clone(ids))) != len(ids) {
			t.Errorf("ids: %v", ids)
		}
	})
}

func TestRegistryWithoutAQuorum(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startRegistries(f, 3)
		createApp(f, nil)
		majority, alone := registryOn(f, 1), registryOn(f, 3)
		majority.run(`POST /subjects/s/versions {INT} => …"id":1,…`)
		if d := f.running[1].Catalog().KafkaTopic("_schemas").Config.Durability; d != wire.DurabilityPersisted {
			t.Errorf("durability %v", d)
		}
		time.Sleep(2 * time.Second) // virtual; an idle node must follow the topic by then, and a request would make it catch up
		f.cutLinks(true, 3, 1, 2)
		f.await("the cut", f.running[3].cutOff)
		majority.run(`POST /subjects/s/versions {LONG} => …"id":2,…`)
		began := time.Now()
		alone.run(`POST /subjects/t/versions {STRING} => 50002 …not stored…quorum`)
		if took := time.Since(began); took > 11*time.Second {
			t.Errorf("the refusal took %v", took)
		}
		alone.run(`
			GET /schemas/ids/1/schema => "int"
			GET /schemas/ids/2 => 503 …quorum
			GET /subjects/s/versions/latest => 503 …
			GET /subjects/t/versions => 503 …`)
		alone.as("app", "password").run(`GET /schemas/ids/1 => 503 …login…`) // the node may have missed a revocation
		f.cutLinks(false, 3, 1, 2)
		f.settle()
		alone.run(`POST /subjects/t/versions {STRING} => …"id":3,…`)
	})
}

func foreignSchema(subject string, id int) *kgo.Record {
	return &kgo.Record{
		Topic: "_schemas", Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject),
		Value: fmt.Appendf(nil, `{"subject":%q,"version":1,"id":%d,"schema":"{\"type\": \"int\"}"}`, subject, id),
	}
}

func (r registryClient) joinAsRegistry(other *kgo.Client) {
	join := &kmsg.JoinGroupRequest{
		Group: "schema-registry", ProtocolType: "sr", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0"}},
	}
	for range 2 { // the first response only assigns the member's id
		joined, err := join.RequestWith(r.f.t.Context(), other)
		r.must(err)
		join.MemberID = joined.MemberID
	}
}

func TestRegistryYieldsOnlyToAWriterOfItsTopic(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		other := f.kafkaClient(1)
		defer other.Close()
		r.joinAsRegistry(other)
		r.run(`
			POST /subjects/s/versions {INT} => …"id":1,…
			POST /subjects/s/versions {LONG} => …"id":2,…`)
		r.must(other.ProduceSync(t.Context(), foreignSchema("other", 3)).FirstErr())
		r.run(`POST /subjects/t/versions {STRING} => 42205 …has members`)
	}, withKafka)
}

func TestRegistryAdoptsATopic(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		r.configureTopic("cleanup.policy=compact retention.ms=604800000")
		other := f.kafkaClient(1)
		defer other.Close()
		mode := &kgo.Record{Topic: "_schemas", Key: []byte(`{"keytype":"MODE"}`), Value: []byte(`{"mode":"READWRITE"}`)}
		r.must(other.ProduceSync(t.Context(), foreignSchema("s", 5), mode).FirstErr())
		r.joinAsRegistry(other)
		r.run(`
			PUT /mode {"mode":"READWRITE"} => 42205 …has members
			POST /subjects/s/versions {INT} => …"id":5,…
			POST /subjects/s/versions {LONG} => 42205 …"schema-registry" has members
			GET /status => …"writable":false,…is not protected…`)
		f.await("the member to expire", func() bool { return strings.Contains(r.call("GET /status"), "take it over") })
		r.run(`
			POST /subjects/s/versions {LONG} => 42205 …PUT /mode
			PUT /mode {"mode":"READWRITE"} => {…}
			POST /subjects/s/versions {LONG} => …"id":10006,…
			GET /status => …"warnings":[]}
			DELETE /subjects/s/versions/1 => 1
			DELETE /subjects/s/versions/1?permanent=true => 1`)

		flushed := f.disks[1].CrashClone(1) // the topic is not persisted
		f.kill(1)
		f.disks[1], f.option = flushed, func(int) setupOption { return func(o *setup) { o.BootID = "after a power failure" } }
		f.start(1, withRegistry)
		r.run(`GET /subjects/s/versions?deleted=true => [2]`)
		login(t, f.running[1]).must(&wire.CreatePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 1}, nil)
		r.run(`POST /subjects/t/versions {LONG} => 42205 …2 partitions…`)
	}, withKafka)
}

func TestRegistryAndOpenTransactions(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		r.run(`POST /subjects/s/versions {INT} => …"id":1,…`)
		begin := func(id string) *kgo.Client {
			c := f.kafkaClient(1, kgo.TransactionalID(id))
			t.Cleanup(c.Close)
			r.must(c.BeginTransaction())
			r.must(c.ProduceSync(t.Context(), foreignSchema(id, 7)).FirstErr())
			return c
		}
		begin("whippet-schema-registry") // as a node leaves it when it is killed
		r.run(`POST /subjects/s/versions {LONG} => …"id":2,…`)
		other := begin("other")
		r.run(`
			GET /subjects => ["s"]
			POST /subjects/t/versions {STRING} => 50002 …not stored…open transaction…`)
		r.must(other.EndTransaction(t.Context(), kgo.TryCommit))
		r.run(`POST /subjects/t/versions {STRING} => …"id":8,…`)
	}, withKafka)
}

func TestRegistryStartsOverWithItsTopic(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		r.run(`POST /subjects/s/versions {INT} => …"id":1,…`)
		r.must(f.connect(1).PurgeTopic(t.Context(), "kafka", "_schemas"))
		r.run(`GET /schemas/ids/1 => 40403 …`)
		r.wantSkip()
		r.wantLossUntilAnImport()
	}, withAllProtocols)
}

func (r registryClient) wantLossUntilAnImport() {
	r.f.t.Helper()
	r.run(`GET /status => …trimmed or purged…`)
	r.f.expectDiagnosis(0, "schema_registry")
	r.run(`
		PUT /mode?force=true {"mode":"IMPORT"} => {…}
		PUT /mode {"mode":"READWRITE"} => {…}
		POST /subjects/s/versions {LONG} => {…}
		GET /status => …"warnings":[]}`)
	r.f.expectDiagnosis(0)
}

func TestRegistryReplaysALogBeyondItsLimit(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		r.configureTopic("")
		other, filler := f.kafkaClient(1, kgo.ProducerBatchMaxBytes(2<<20)), make([]byte, 1<<20)
		defer other.Close()
		for range 64 {
			r.must(other.ProduceSync(t.Context(), &kgo.Record{Topic: "_schemas", Value: filler}).FirstErr())
		}
		r.must(other.ProduceSync(t.Context(), foreignSchema("s", 5)).FirstErr())
		r.run(`
			POST /subjects/s/versions {INT} => …"id":5,…
			POST /subjects/s/versions {LONG} => 42205 …64 MiB
			GET /status => …"44 more records have problems"]}`)
	}, withKafka)
}

func TestRegistryTopicIsTieredWithOthers(t *testing.T) {
	withStores(t, func(t *testing.T, s *storeFixture) {
		s.start(1, withRegistry)
		r, root := registryOn(s.fleet, 1), s.connect(1)
		s.must(s.createTiered(root, "t"))
		r.configureTopic("cleanup.policy=compact")
		r.run(`
			POST /subjects/s/versions {INT} => 42205 …import…
			GET /status => …"writable":false,…cannot be tiered…`)
		s.must(root.DeleteTopic(t.Context(), "kafka", "_schemas"))
		r.run(`
			POST /subjects/s/versions {INT} => …"id":1,…
			GET /status => …not tiered yet…`)
		s.await("an upload", func() bool { return len(s.shared.Names("/data/")) > 0 })
		r.run(`GET /status => …"writable":true,"warnings":[]}`)
	})
}

func TestRegistryOnAMirror(t *testing.T) {
	t.Parallel()
	for _, copyACLs := range []bool{false, true} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			m := startMirrorTarget(f, 1)
			f.stop(1)
			f.start(1, withKafka, withRegistry, func(c *Config) { c.Mirror.ProfilesDir = profilesDir })
			m.admin = f.connect(1)
			m.startWhippetSource(withRegistry)
			m.create(func(s *wire.MirrorSettings) { s.ACLs = copyACLs })
			source, target := registryOn(f, sourceMachine), registryOn(f, 1)
			target.run(`
				POST /subjects/s/versions {INT} => 42205 …selected by mirror m…
				GET /schemas/ids/1 => 503 …exclude the topic…`)
			source.run(`POST /subjects/s/versions {INT} => …"id":1,…`)
			m.awaitSynced("_schemas")
			source.run(`POST /subjects/s/versions {LONG} => …"id":2,…`)
			target.run(`
				GET /schemas/ids/2/schema => "long"
				GET /schemas/ids/3 => 40403 …
				POST /subjects/s/versions {LONG} => …"id":2,…
				DELETE /subjects/s => 42205 …copied by mirror m…`)
			f.cutLinks(true, 1, sourceMachine)
			source.run(`POST /subjects/t/versions {STRING} => …"id":3,…`)
			target.run(`GET /schemas/ids/3 => 503 …`)
			f.kill(sourceMachine)
			m.must(errorOf(m.admin.FailOverMirror(t.Context(), "m")))
			target.run(`GET /status => …"writable":true,"warnings":[]}`)
			target.wantSkip()
		})
	}
}

func TestPromotionTakesOverAnotherRegistrysTopic(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 1)
		f.stop(1)
		f.start(1, withKafka, withRegistry, func(c *Config) { c.Mirror.ProfilesDir = profilesDir })
		m.admin = f.connect(1)
		m.startWhippetSource()
		q := wire.ConfigureKafkaTopic{Name: "_schemas", Create: true, PartitionsCount: 1}
		m.must(errorOf(f.connect(sourceMachine).ConfigureKafkaTopic(t.Context(), q)))
		other := f.kafkaClient(sourceMachine)
		defer other.Close()
		m.must(other.ProduceSync(t.Context(), foreignSchema("s", 5)).FirstErr())
		m.create()
		m.awaitSynced("_schemas")
		registryOn(f, 1).run(`GET /schemas/ids/5 => …int…`)
		f.kill(sourceMachine)
		m.must(errorOf(m.admin.FailOverMirror(t.Context(), "m")))
		registryOn(f, 1).wantSkip()
	})
}

func TestRegistrySkipsIDsAfterARecovery(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startRegistries(f, 5)
		registryOn(f, 1).run(`POST /subjects/s/versions {INT} => …"id":1,…`)
		holders := f.running[1].Catalog().KafkaTopic("_schemas").Partitions[0].Members
		survivor, lost := int(holders[0])+1, []int{int(holders[1]) + 1, int(holders[2]) + 1}
		r := registryOn(f, survivor)
		r.run(`GET /subjects => ["s"]`)
		f.stop(survivor)
		registryOn(f, lost[0]).run(`POST /subjects/s/versions {LONG} => …"id":2,…`)
		f.kill(lost[0])
		f.kill(lost[1])
		f.start(survivor, founder(survivor, 5), withRegistry)
		f.awaitFailureDetection()
		r.must(errorOf(f.connect(survivor).RecoverPartition(t.Context(), "kafka", "_schemas", 0, client.RecoverOptions{Force: true})))
		for _, i := range lost { // for the coordinators
			f.start(i, founder(i, 5), withRegistry)
		}
		f.settle()
		for i := range f.running {
			registryOn(f, i).run(`GET /subjects/s/versions => [1]`)
		}
		r.wantSkip()
	})
}

func TestRetentionSparesSchemasWithoutARegistry(t *testing.T) {
	onRegistry(t, func(_ *testing.T, f *fleet, r registryClient) {
		r.run(`POST /subjects/s/versions {INT} => …"id":1,…`)
		f.stop(1)
		f.start(1)
		r.configureTopic("retention.ms=1000 retention.bytes=0 segment.ms=60000")
		time.Sleep(5 * time.Minute) // virtual; several checks of retention
		f.stop(1)
		f.start(1, withRegistry)
		r.run(`
			GET /schemas/ids/1/schema => "int"
			POST /subjects/s/versions {LONG} => …"id":2,…`)
	})
}

func TestRegistryRefusesRetentionThatOlderNodesEnforce(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		f.option = func(int) setupOption { return func(o *setup) { o.Version = metadata.RetainedSchemas.Version() - 1 } }
		startRegistries(f, 3)
		registryOn(f, 1).configureTopic("cleanup.policy=compact,delete retention.ms=604800000")
		registryOn(f, 1).run(`POST /subjects/t/versions {LONG} => 42205 …retention…`)
	})
}

func TestRegistryForgetsDeletedRecords(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		r.run(`POST /subjects/s/versions {INT} => …"id":1,…`)
		login(t, f.running[1]).must(&wire.DeleteRecords{Name: "_schemas", Before: wire.EndOffset}, nil)
		r.run(`GET /subjects => []`)
		f.expectDiagnosis(0, "schema_registry")
		r.wantSkip()
		r.wantLossUntilAnImport()
		login(t, f.running[1]).must(&wire.DeleteRecords{Name: "_schemas", Before: 5}, nil) // the import's markers remain
		r.wantLossUntilAnImport()
	}, withAllProtocols)
}

func TestRegistryTopicIsNotAutoCreated(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		c := f.kafkaClient(1)
		defer c.Close()
		q := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("_schemas")}, {Topic: new("t")}}}
		r.must(errorOf(q.RequestWith(t.Context(), c)))
		if cat := f.running[1].Catalog(); cat.KafkaTopic("_schemas") != nil || cat.KafkaTopic("t") == nil {
			t.Error("want only the topic t")
		}
	}, withKafka, func(c *Config) { c.Kafka.AutoCreate = true })
}

func TestRegistryReportsItsProblems(t *testing.T) {
	onRegistry(t, func(t *testing.T, f *fleet, r registryClient) {
		r.run(`
			PUT /mode {"mode":"IMPORT"} => {…}
			GET /status => …"writable":false,…IMPORT…READWRITE…`)
		f.expectDiagnosis(0, "schema_registry")
		r.run(`PUT /mode {"mode":"READWRITE"} => {…}`)
		f.expectDiagnosis(0)

		other, invalid := f.kafkaClient(1), foreignSchema("s", 5)
		defer other.Close()
		invalid.Value = []byte(`{"id":5,"schema":"?"}`)
		r.must(other.ProduceSync(t.Context(), invalid).FirstErr())
		r.run(`GET /status => …"writable":true,…(id 5) does not compile…`)

		f.disks[1].SetCapacity(f.disks[1].Used())
		defer f.disks[1].SetCapacity(0)
		f.await("the full disk", func() bool { return strings.Contains(r.call("GET /status"), `"writable":false,"reason":"a disk`) })
	}, withAllProtocols, withKafka)
}
