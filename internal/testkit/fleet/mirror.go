package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

const (
	SourceMachine = 9
	ProfilesDir   = "/profiles"
	SourceProfile = "hosts = ['127.0.0.9:9092']\n"
)

// MirrorFixture is a cluster, from machine 1 on, whose profile "p" allows a source on SourceMachine. Its mirror is named "m".
type MirrorFixture struct {
	*Fleet

	Size  int
	Admin *client.Client
}

// StartMirrorTarget starts a standalone node, or a cluster of that size.
func StartMirrorTarget(f *Fleet, size int) *MirrorFixture {
	f.KafkaOptions(1) // a mirror uses franz-go, and needs its build tag
	m := &MirrorFixture{Fleet: f, Size: size}
	for i := 1; i <= size; i++ {
		m.Restart(i)
		m.WriteProfile(i, SourceProfile)
	}
	f.Await("a ready cluster", func() bool { return f.Running[1].CheckReady() == nil })
	m.Admin = f.Connect(1)
	return m
}

func (m *MirrorFixture) Restart(i int) {
	role := Standalone
	if m.Size > 1 {
		role = Founder(i, m.Size)
	}
	m.Start(i, role, WithKafka, func(c *server.Config) { c.Mirror.ProfilesDir = ProfilesDir })
}

func (m *MirrorFixture) Must(err error) {
	m.T.Helper()
	if err != nil {
		m.T.Fatal(err)
	}
}

func (m *MirrorFixture) WantError(err error, text string) {
	m.T.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		m.T.Fatalf("got %v, want %q", err, text)
	}
}

func (m *MirrorFixture) WriteProfile(i int, text string) {
	_, err := vfs.MakeDirs(m.Disks[i], ProfilesDir)
	m.Must(err)
	m.Must(vfs.ReplaceFile(m.Disks[i], ProfilesDir+"/p.toml", []byte(text)))
}

// StartWhippetSource starts a standalone node as the source, with the topic "t" of three partitions.
func (m *MirrorFixture) StartWhippetSource(changes ...func(*server.Config)) {
	m.Start(SourceMachine, append([]func(*server.Config){WithKafka}, changes...)...)
	m.Must(m.Running[SourceMachine].CreateTopic(m.T.Context(), "t", 3))
}

// MirrorSettings copy everything, and forward writes.
func MirrorSettings(changes ...func(*wire.MirrorSettings)) wire.MirrorSettings {
	s := wire.MirrorSettings{
		Name: "m", Profile: "p", Bootstrap: []string{KafkaAddressOf(SourceMachine)}, Topics: ".*", Groups: ".*", Forward: true,
	}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func (m *MirrorFixture) Create(changes ...func(*wire.MirrorSettings)) {
	m.T.Helper()
	m.Must(m.Admin.CreateMirror(m.T.Context(), MirrorSettings(changes...)))
}

// AwaitTopic waits until the status of a topic satisfies a condition.
func (m *MirrorFixture) AwaitTopic(name string, done func(wire.MirrorTopic) bool) wire.MirrorTopic {
	m.T.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		status, err := m.Admin.Mirror(m.T.Context(), "m")
		if err == nil {
			if i := slices.IndexFunc(status.Topics, func(t wire.MirrorTopic) bool { return t.Name == name && done(t) }); i >= 0 {
				return status.Topics[i]
			}
		}
		if time.Now().After(deadline) {
			m.T.Fatalf("timed out waiting for topic %s: %+v, %v", name, status, err)
		}
	}
}

// AwaitSynced waits until a topic has everything that the source has now.
func (m *MirrorFixture) AwaitSynced(name string) wire.MirrorTopic {
	m.T.Helper()
	now := uint64(time.Now().UnixMicro())
	return m.AwaitTopic(name, func(t wire.MirrorTopic) bool { return t.Synced > now })
}

func (m *MirrorFixture) AwaitStopped(name, reason string) {
	m.T.Helper()
	m.AwaitTopic(name, func(t wire.MirrorTopic) bool {
		return t.State == wire.MirrorStopped && strings.Contains(t.Reason, reason)
	})
}

// Promote waits until nothing blocks a topic, and promotes it.
func (m *MirrorFixture) Promote(name string) {
	m.T.Helper()
	m.AwaitTopic(name, func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
	_, err := m.Admin.PromoteMirror(m.T.Context(), "m", client.PromoteMirrorOptions{Topics: []string{name}})
	m.Must(err)
}

// Producer returns a client of a machine that writes to partition 0 of "t", unless a record names another.
func (m *MirrorFixture) Producer(machine int, opts ...kgo.Opt) *kgo.Client {
	c := m.KafkaClient(machine, append(opts, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	m.T.Cleanup(c.Close)
	return c
}

// Produce writes a value, and returns it as "offset:value".
func (m *MirrorFixture) Produce(c *kgo.Client, value string) string {
	m.T.Helper()
	ctx, cancel := context.WithTimeout(m.T.Context(), time.Minute)
	defer cancel()
	r, err := c.ProduceSync(ctx, kgo.KeyStringRecord(value, value)).First()
	m.Must(err)
	return fmt.Sprint(r.Offset, ":", value)
}

// WantRecords reads partition 0 of "t" through a machine until it is idle. A record has the form "offset:value".
func (m *MirrorFixture) WantRecords(machine int, want ...string) {
	m.T.Helper()
	c := m.KafkaClient(machine, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
	defer c.Close()
	var got []string
	for idle := false; !idle; {
		wait := 100 * time.Millisecond
		if len(got) < len(want) {
			wait = time.Minute
		}
		ctx, cancel := context.WithTimeout(m.T.Context(), wait)
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, fmt.Sprint(r.Offset, ":", string(r.Value))) })
		idle = ctx.Err() != nil
		cancel()
	}
	if !slices.Equal(got, want) {
		m.T.Fatalf("machine %d has %q, want %q", machine, got, want)
	}
}

// WantVerification verifies partition 0 of a topic through each node.
func (m *MirrorFixture) WantVerification(topic string, want wire.MirrorVerification) {
	m.T.Helper()
	for i := 1; i <= m.Size; i++ {
		got, err := m.Connect(i).VerifyMirror(m.T.Context(), "m", topic, 0, 0)
		if m.Must(err); *got != want {
			m.T.Fatalf("n%d reports %+v, want %+v", i, *got, want)
		}
	}
}

func (m *MirrorFixture) MustReply(_ any, err error) {
	m.T.Helper()
	m.Must(err)
}
