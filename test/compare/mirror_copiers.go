package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

const (
	mirrorName      = "bench"
	mirrorMakerName = "MirrorMaker"
	metricsToken    = "the-metrics-token-of-the-benchmark"
)

// copier copies topics into Whippet.
type copier interface {
	name() string
	// follow copies the topics that match a pattern while measure runs. Their names must begin with topicPrefix.
	follow(ctx context.Context, topics string, measure func() error) error
	suspend(context.Context) error
	resume(context.Context) error
	// cpu returns the CPU time that it has used outside of Whippet's nodes.
	cpu() time.Duration
}

func topicPrefix(copierName string, w *workload) string { return copierName + "-" + w.name + "-" }

// mirror is Whippet's copier. It owns both clusters.
type mirror struct {
	source, target *cluster
	admin          *client.Client // of the target
}

func (g *mirrorRun) startMirror(ctx context.Context, nodes int, newSource func(dir string) (*cluster, error)) (m *mirror, err error) {
	m = new(mirror)
	if m.source, err = g.startCluster(ctx, newSource); err != nil {
		return nil, err
	}
	m.target, err = g.startCluster(ctx, func(dir string) (*cluster, error) {
		c, err := newWhippetCluster(ctx, g.program, dir, g.profiles, nodes)
		if err != nil {
			return nil, err
		}
		command := c.command
		c.command = func(node int) *exec.Cmd {
			cmd := command(node)
			cmd.Env = append(cmd.Environ(), "IGGY_MIRROR_PROFILES_DIR="+dir, "IGGY_HTTP_ENABLED=true", "IGGY_HTTP_METRICS_TOKEN="+metricsToken)
			return cmd
		}
		return c, os.WriteFile(filepath.Join(dir, mirrorName+".toml"), fmt.Appendf(nil, "hosts = [%q]\n", m.source.addresses[0]), 0o600)
	})
	if err == nil {
		m.admin, err = client.Connect(ctx, "iggy://iggy:iggy@"+m.target.native[0])
	}
	if err != nil {
		m.stop(false)
		return nil, err
	}
	return m, nil
}

func (m *mirror) stop(graceful bool) {
	if m.admin != nil {
		_ = m.admin.Close() // the measurements are complete
	}
	if m.target != nil {
		m.target.stop(graceful)
	}
	m.source.stop(false)
}

func (*mirror) name() string       { return "Whippet" }
func (*mirror) cpu() time.Duration { return 0 }

func (m *mirror) follow(ctx context.Context, topics string, measure func() error) error {
	if err := m.admin.CreateMirror(ctx, wire.MirrorSettings{
		Name: mirrorName, Profile: mirrorName, Bootstrap: m.source.addresses, Topics: topics, Groups: ".*", Forward: true,
	}); err != nil {
		return err
	}
	measured := measure()
	ctx = context.WithoutCancel(ctx) // the next turn needs the name, and the client has a timeout of its own
	_, err := m.admin.FailOverMirror(ctx, mirrorName)
	return errors.Join(measured, err, m.admin.DeleteMirror(ctx, mirrorName))
}

func (m *mirror) suspend(ctx context.Context) error { return m.admin.PauseMirror(ctx, mirrorName) }

func (m *mirror) resume(ctx context.Context) error {
	return m.admin.ResumeMirror(ctx, mirrorName, client.ResumeMirrorOptions{})
}

// mirrorMaker is MirrorMaker 2 in its dedicated mode. One process serves all turns, so that its code stays compiled.
type mirrorMaker struct{ *process }

// mirrorMakerSettings have timeouts that outlast a suspension.
const mirrorMakerSettings = `replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
refresh.topics.interval.seconds = 1
emit.heartbeats.enabled = false
emit.checkpoints.enabled = false
emit.offset-syncs.enabled = false
sync.topic.acls.enabled = false
replication.factor = -1
config.storage.replication.factor = -1
offset.storage.replication.factor = -1
status.storage.replication.factor = -1
offset.storage.partitions = 1
status.storage.partitions = 1
whippet.session.timeout.ms = 300000
whippet.rebalance.timeout.ms = 300000
`

// mirrorMakerFlow copies the topics of one workload. Its arguments are an alias and the address of the source, a prefix and a codec.
const mirrorMakerFlow = `%[1]s.bootstrap.servers = %[2]s
%[1]s.consumer.isolation.level = read_committed
%[1]s.consumer.allow.auto.create.topics = false
%[1]s->whippet.enabled = true
%[1]s->whippet.topics = %[3]sbench-.*
%[1]s->whippet.producer.override.compression.type = %[4]s
%[1]s->whippet.producer.override.batch.size = 524288
%[1]s->whippet.producer.override.linger.ms = 0
`

func (g *mirrorRun) startMirrorMaker(ctx context.Context, source, target *cluster) (mirrorMaker, error) {
	jars, err := fetchJars(ctx, filepath.Join(g.bin, "mirror"), "../interop/kafka/programs/pom.xml", "-P", "mirror")
	if err != nil {
		return mirrorMaker{}, err
	}
	config, aliases := mirrorMakerSettings, "whippet"
	for _, w := range g.workloads {
		codec := map[kgo.CompressionCodec]string{kgo.NoCompression(): "none", kgo.ZstdCompression(): "zstd"}[w.codec]
		config += fmt.Sprintf(mirrorMakerFlow, w.name, source.addresses[0], topicPrefix(mirrorMakerName, w), codec)
		aliases += "," + w.name
	}
	config += fmt.Sprintf("clusters = %s\ntasks.max = %d\nwhippet.bootstrap.servers = %s\n",
		aliases, g.partitions, strings.Join(target.addresses, ","))
	file := filepath.Join(g.dir, "mm2.properties")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return mirrorMaker{}, err
	}
	cmd := jars.java(ctx, "1g", "org.apache.kafka.connect.mirror.MirrorMaker", file)
	cmd.Args = slices.Insert(cmd.Args, 1, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
	p, err := launch(cmd, filepath.Join(g.dir, "mm2.log"))
	return mirrorMaker{p}, err
}

func (mirrorMaker) name() string { return mirrorMakerName }

// follow has nothing to set up, because MirrorMaker finds the topics by their prefix.
func (m mirrorMaker) follow(_ context.Context, _ string, measure func() error) error {
	if err := measure(); err != nil {
		log, _ := os.ReadFile(m.log.Name()) // only for the message
		return fmt.Errorf("%w\n%s", err, log[max(0, len(log)-2000):])
	}
	return nil
}

func (p *process) suspend(context.Context) error { return p.cmd.Process.Signal(syscall.SIGSTOP) }
func (p *process) resume(context.Context) error  { return p.cmd.Process.Signal(syscall.SIGCONT) }
