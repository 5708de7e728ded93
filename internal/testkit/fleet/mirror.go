package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

const (
	sourceMachine = 9
	profilesDir   = "/profiles"
	sourceProfile = "hosts = ['127.0.0.9:9092']\n"
)

// mirrorFixture is a cluster, from machine 1 on, whose profile "p" allows a source on sourceMachine. Its mirror is named "m".
type mirrorFixture struct {
	*fleet

	size  int
	admin *client.Client
}

// startMirrorTarget starts a standalone node, or a cluster of that size.
func startMirrorTarget(f *fleet, size int) *mirrorFixture {
	f.kafkaOptions(1) // a mirror uses franz-go, and needs its build tag
	m := &mirrorFixture{fleet: f, size: size}
	for i := 1; i <= size; i++ {
		m.restart(i)
		m.writeProfile(i, sourceProfile)
	}
	f.await("a ready cluster", func() bool { return f.running[1].CheckReady() == nil })
	m.admin = f.connect(1)
	return m
}

func (m *mirrorFixture) restart(i int) {
	role := standalone
	if m.size > 1 {
		role = founder(i, m.size)
	}
	m.start(i, role, withKafka, func(c *Config) { c.Mirror.ProfilesDir = profilesDir })
}

func (m *mirrorFixture) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mirrorFixture) wantError(err error, text string) {
	m.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		m.t.Fatalf("got %v, want %q", err, text)
	}
}

func (m *mirrorFixture) writeProfile(i int, text string) {
	_, err := vfs.MakeDirs(m.disks[i], profilesDir)
	m.must(err)
	m.must(vfs.ReplaceFile(m.disks[i], profilesDir+"/p.toml", []byte(text)))
}

// startWhippetSource starts a standalone node as the source, with the topic "t" of three partitions.
func (m *mirrorFixture) startWhippetSource(changes ...func(*Config)) {
	m.start(sourceMachine, append([]func(*Config){withKafka}, changes...)...)
	m.must(m.running[sourceMachine].CreateTopic(m.t.Context(), "t", 3))
}

// mirrorSettings copy everything, and forward writes.
func mirrorSettings(changes ...func(*wire.MirrorSettings)) wire.MirrorSettings {
	s := wire.MirrorSettings{
		Name: "m", Profile: "p", Bootstrap: []string{kafkaAddressOf(sourceMachine)}, Topics: ".*", Groups: ".*", Forward: true,
	}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func (m *mirrorFixture) create(changes ...func(*wire.MirrorSettings)) {
	m.t.Helper()
	m.must(m.admin.CreateMirror(m.t.Context(), mirrorSettings(changes...)))
}

// awaitTopic waits until the status of a topic satisfies a condition.
func (m *mirrorFixture) awaitTopic(name string, done func(wire.MirrorTopic) bool) wire.MirrorTopic {
	m.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		status, err := m.admin.Mirror(m.t.Context(), "m")
		if err == nil {
			if i := slices.IndexFunc(status.Topics, func(t wire.MirrorTopic) bool { return t.Name == name && done(t) }); i >= 0 {
				return status.Topics[i]
			}
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("timed out waiting for topic %s: %+v, %v", name, status, err)
		}
	}
}

// awaitSynced waits until a topic has everything that the source has now.
func (m *mirrorFixture) awaitSynced(name string) wire.MirrorTopic {
	m.t.Helper()
	now := uint64(time.Now().UnixMicro())
	return m.awaitTopic(name, func(t wire.MirrorTopic) bool { return t.Synced > now })
}

func (m *mirrorFixture) awaitStopped(name, reason string) {
	m.t.Helper()
	m.awaitTopic(name, func(t wire.MirrorTopic) bool {
		return t.State == wire.MirrorStopped && strings.Contains(t.Reason, reason)
	})
}

// promote waits until nothing blocks a topic, and promotes it.
func (m *mirrorFixture) promote(name string) {
	m.t.Helper()
	m.awaitTopic(name, func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
	_, err := m.admin.PromoteMirror(m.t.Context(), "m", client.PromoteMirrorOptions{Topics: []string{name}})
	m.must(err)
}

// producer returns a client of a machine that writes to partition 0 of "t", unless a record names another.
func (m *mirrorFixture) producer(machine int, opts ...kgo.Opt) *kgo.Client {
	c := m.kafkaClient(machine, append(opts, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	m.t.Cleanup(c.Close)
	return c
}

// produce writes a value, and returns it as "offset:value".
func (m *mirrorFixture) produce(c *kgo.Client, value string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	r, err := c.ProduceSync(ctx, kgo.KeyStringRecord(value, value)).First()
	m.must(err)
	return fmt.Sprint(r.Offset, ":", value)
}

// wantRecords reads partition 0 of "t" through a machine until it is idle. A record has the form "offset:value".
func (m *mirrorFixture) wantRecords(machine int, want ...string) {
	m.t.Helper()
	c := m.kafkaClient(machine, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
	defer c.Close()
	var got []string
	for idle := false; !idle; {
		wait := 100 * time.Millisecond
		if len(got) < len(want) {
			wait = time.Minute
		}
		ctx, cancel := context.WithTimeout(m.t.Context(), wait)
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, fmt.Sprint(r.Offset, ":", string(r.Value))) })
		idle = ctx.Err() != nil
		cancel()
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("machine %d has %q, want %q", machine, got, want)
	}
}

// wantVerification verifies partition 0 of a topic through each node.
func (m *mirrorFixture) wantVerification(topic string, want wire.MirrorVerification) {
	m.t.Helper()
	for i := 1; i <= m.size; i++ {
		got, err := m.connect(i).VerifyMirror(m.t.Context(), "m", topic, 0, 0)
		if m.must(err); *got != want {
			m.t.Fatalf("n%d reports %+v, want %+v", i, *got, want)
		}
	}
}

func (m *mirrorFixture) mustReply(_ any, err error) {
	m.t.Helper()
	m.must(err)
}
