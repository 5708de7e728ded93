package kafka

import (
	"context"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/wire"
)

// The subtests share one Kafka, and each has three nodes of its own.
func TestMirroring(t *testing.T) {
	from := startMirrorSource(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *clusterPair)
	}{
		{"copy", testCopy},
		{"security", testSourceSecurity},
		{"oauth", testSourceOAuth},
		{"events", testSourceEvents},
		{"promotion", testPromotion},
		{"clients", testClientsMove},
		{"streams", testStreamsMove},
		{"elections", testSourceElections},  // adds brokers
		{"replacement", testSourceReplaced}, // ends the source
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, startClusterPair(t, from)) })
	}
}

const sourcePassword = "password-at-the-source"

// mirrorSource is Apache Kafka with an authorizer. Clients of its plaintext listener are super users. The other listeners know the users
// "mirror" and "shop", who have no ACLs at first.
type mirrorSource struct {
	*cluster
	broker    *apacheBroker
	ca        *testca.Certificate
	listeners map[string]string // addresses by name
}

func startMirrorSource(t *testing.T) *mirrorSource {
	s := &mirrorSource{ca: testca.New(t, "ca"), listeners: map[string]string{}}
	var listeners, protocols []string
	for name, protocol := range map[string]string{
		"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT", "TLS": "SSL", "MUTUAL": "SSL", "LOGIN": "SASL_PLAINTEXT", "SECURE": "SASL_SSL",
		"OAUTH": "SASL_SSL",
	} {
		s.listeners[name] = testport.Reserve(t)
		listeners, protocols = append(listeners, name+"://"+s.listeners[name]), append(protocols, name+":"+protocol)
	}
	settings := []string{
		"listeners=" + strings.Join(listeners, ","), "listener.security.protocol.map=" + strings.Join(protocols, ","),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + writeKeystore(t, s.ca.Issue(pkix.Name{CommonName: "kafka"})),
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + s.ca.CertFile, "listener.name.mutual.ssl.client.auth=required",
		"ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1",
		"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=500", "log.cleaner.dedupe.buffer.size=4194304",
		"broker.session.timeout.ms=30000", // a broker can register again only after that time
		"listener.name.oauth.sasl.enabled.mechanisms=OAUTHBEARER", "listener.name.oauth.oauthbearer.connections.max.reauth.ms=3600000",
		"listener.name.oauth.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required " +
			`unsecuredLoginStringClaim_sub="kafka" unsecuredValidatorRequiredScope="kafka";`,
	}
	for _, listener := range []string{"login", "secure"} {
		const module = "listener.name.%s.%s.sasl.jaas.config=org.apache.kafka.common.security.%s required %s;"
		settings = append(settings,
			fmt.Sprintf(module, listener, "plain", "plain.PlainLoginModule", fmt.Sprintf("user_mirror=%q user_shop=%[1]q", sourcePassword)),
			fmt.Sprintf(module, listener, "scram-sha-256", "scram.ScramLoginModule", ""),
			fmt.Sprintf(module, listener, "scram-sha-512", "scram.ScramLoginModule", ""))
	}
	s.broker = &apacheBroker{id: 1, address: s.listeners["PLAINTEXT"], controller: s.listeners["CONTROLLER"]}
	s.broker.format(t, apacheClusterID, settings...)
	s.cluster = s.broker.start(t)
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		user := kadm.UpsertSCRAM{User: "mirror", Mechanism: mechanism, Iterations: 4096, Password: sourcePassword}
		altered, err := s.admin.AlterUserSCRAMs(deadline(t), nil, []kadm.UpsertSCRAM{user})
		check(t, errors.Join(err, altered.Error()))
	}
	return s
}

// clusterPair is a source, and a Whippet cluster that reaches its plaintext listeners with the profile "open".
type clusterPair struct {
	from     *mirrorSource
	to       *cluster
	root     *client.Client
	profiles string // the directory
}

func startClusterPair(t *testing.T, from *mirrorSource) *clusterPair {
	p := &clusterPair{from: from, profiles: t.TempDir()}
	p.writeProfile(t, "open", "127.0.0.1:*", "")
	p.to = startWhippet(t, 3, fmt.Sprintf("mirror.profiles_dir = %q", p.profiles))
	var err error
	p.root, err = client.Connect(deadline(t), p.to.connection())
	check(t, err)
	t.Cleanup(func() { _ = p.root.Close() })
	return p
}

func (p *clusterPair) writeProfile(t *testing.T, name, host, settings string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(p.profiles, name+".toml"), fmt.Appendf(nil, "hosts = [%q]\n%s", host, settings), 0o600))
}

// mirrorTests are subtests by name. Each gets a mirror of that name, which does not exist yet.
type mirrorTests map[string]func(*testing.T, *mirror)

// runAll runs the subtests at once. They mostly wait for a mirror's periodic work, and t.Parallel would run only one per core.
func (p *clusterPair) runAll(t *testing.T, tests mirrorTests) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, &mirror{p, name}) }) })
	}
	running.Wait()
}

// mirror operates a mirror through the CLI.
type mirror struct {
	*clusterPair
	name string
}

// create mirrors the topics that begin with the mirror's name.
func (m *mirror) create(t *testing.T, flags ...string) {
	t.Helper()
	m.run(t, "create", append(m.selection("open", "PLAINTEXT"), flags...)...)
}

func (m *mirror) selection(profile, listener string) []string {
	return []string{"--profile", profile, "--bootstrap", m.from.listeners[listener], "--topics", m.name + ".*"}
}

// copyFirstRecords creates a topic with the mirror's name, one partition and ten records, and mirrors it. It returns the topic's dump.
func (m *mirror) copyFirstRecords(t *testing.T, flags ...string) []string {
	t.Helper()
	m.from.createTopic(t, m.name, 1)
	m.from.produce(t, m.name, numbered("first-%d", 0, 10)...)
	m.create(t, flags...)
	return m.awaitEqual(t, m.name)
}

func (m *mirror) command(verb string, args ...string) []string {
	return m.to.cli(append([]string{"mirror", verb, m.name}, args...)...)
}

func (m *mirror) run(t *testing.T, verb string, args ...string) string {
	t.Helper()
	return run(t, "", m.command(verb, args...)...)
}

// refusal runs a command that must fail, and returns its output.
func (m *mirror) refusal(t *testing.T, verb string, args ...string) string {
	t.Helper()
	out, err := try(deadline(t), "", m.command(verb, args...)...)
	if err == nil {
		t.Fatalf("%s succeeded:\n%s", verb, out)
	}
	_, out, _ = strings.Cut(err.Error(), "\n") // the first line repeats the command
	t.Log(out)
	return out
}

func (m *mirror) awaitStatus(t *testing.T, what string, holds func(*wire.MirrorStatus) bool) {
	t.Helper()
	eventually(t, what, func(ctx context.Context) error {
		status, err := m.root.Mirror(ctx, m.name)
		if err == nil && !holds(status) {
			err = fmt.Errorf("the status is %+v", *status)
		}
		return err
	})
}

func (m *mirror) awaitTopic(t *testing.T, topic, what string, holds func(wire.MirrorTopic) bool) (found wire.MirrorTopic) {
	t.Helper()
	m.awaitStatus(t, topic+" to be "+what, func(status *wire.MirrorStatus) bool {
		return slices.ContainsFunc(status.Topics, func(s wire.MirrorTopic) bool { found = s; return s.Name == topic && holds(s) })
	})
	return found
}

// awaitCaughtUp waits until the copy has reached the source's present last stable offsets.
func (m *mirror) awaitCaughtUp(t *testing.T, topic string) wire.MirrorTopic {
	t.Helper()
	var ends kadm.ListedOffsets
	eventually(t, "the ends of "+topic, func(ctx context.Context) (err error) {
		ends, err = m.from.admin.ListCommittedOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	})
	return m.awaitTopic(t, topic, "caught up", func(s wire.MirrorTopic) bool {
		if s.State == wire.MirrorStopped {
			t.Fatalf("%s has stopped: %s", topic, s.Reason)
		}
		behind := func(p wire.MirrorPartition) bool { return p.End < ends[topic][int32(p.ID)].Offset }
		return len(s.Partitions) >= len(ends[topic]) && !slices.ContainsFunc(s.Partitions, behind)
	})
}

// awaitEqual waits until a topic has the same dump on both sides, and returns it.
func (m *mirror) awaitEqual(t *testing.T, topic string) []string {
	t.Helper()
	m.awaitCaughtUp(t, topic)
	want := m.from.dump(t, topic)
	m.to.awaitDump(t, topic, want)
	return want
}

// awaitStopped waits until a topic has stopped for a reason that matches a pattern. It must still have a dump, and refuse a promotion.
func (m *mirror) awaitStopped(t *testing.T, topic, reason string, kept []string) {
	t.Helper()
	status := m.awaitTopic(t, topic, "stopped", func(s wire.MirrorTopic) bool { return s.State == wire.MirrorStopped })
	expect(t, status.Reason, reason)
	expect(t, m.refusal(t, "promote", topic), "stopped")
	check(t, sameLines(m.to.dump(t, topic), kept))
}

// dump reads a topic with kcat, by default with read_committed. A line has the partition, key, offset, timestamp, the lengths of key and
// value (-1 for null), the value and the headers. Each partition's lines are together, in the order of their arrival.
func (c *cluster) dump(t *testing.T, topic string, flags ...string) []string {
	t.Helper()
	lines := slices.Collect(strings.Lines(run(t, "", append([]string{
		"kcat", "-b", c.brokers, "-C", "-t", topic, "-e", "-X", "check.crcs=true", "-f", `%p %k@%o %T %K %S %s %h\n`,
	}, flags...)...)))
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:strings.Index(a, " ")], b[:strings.Index(b, " ")]) })
	return lines
}

func (c *cluster) awaitDump(t *testing.T, topic string, want []string) {
	t.Helper()
	eventually(t, "the records of "+topic, func(context.Context) error { return sameLines(c.dump(t, topic), want) })
}

func sameLines(got, want []string) error {
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("line %d of %d is %.300q, want %.300q of %d", i, len(got), got[i], want[i], len(want))
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("got %d lines, want %d", len(got), len(want))
	}
	return nil
}
