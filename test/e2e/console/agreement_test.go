package console

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// startConsole logs in to the console of a new node. The page's responses can be replaced with respond.
func startConsole(t *testing.T, options ...whippettest.Option) *kafkaUser {
	t.Helper()
	b := launch(t)
	options = append(options, whippettest.WithConfig(func(c *server.Config) { c.HTTP.WebUI = true }))
	u := &kafkaUser{node: whippettest.Start(t, options...)}
	u.page = b.open(t, u.node.URL()+"/ui", 1280, 900)
	u.producer = u.kafkaClient(kgo.AllowAutoTopicCreation())
	u.logIn(whippettest.Username, whippettest.Password)
	u.says("Healthy")
	u.interceptResponses()
	t.Cleanup(u.sound)
	return u
}

func (u *kafkaUser) iggyClient() *client.Client {
	u.t.Helper()
	return connect(u.t, client.Options{Addresses: []string{u.node.Addr()}, Username: whippettest.Username, Password: whippettest.Password})
}

func (u *kafkaUser) produceValues(topic string, values ...string) {
	u.t.Helper()
	for _, value := range values {
		u.check(u.producer.ProduceSync(u.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
}

const (
	someGreen = `document.querySelector('main .badge.good')`
	noneGreen = "!" + someGreen
)

func TestOverviewCountsCoordinatorsApart(t *testing.T) {
	t.Parallel()
	u := startConsole(t)
	const report = `{healthy: false, offline: [{topic: 'a'}, {topic: 'b'}, {topic: 'b'}, ...Array(16).fill({topic: '__consumer_offsets'})],
		diagnosis: [{kind: 'partition_offline', severity: 'failure', summary: 'Offline partitions', count: %d, affected: [{text: 'a/0'}]}]}`
	u.reportHealth(fmt.Sprintf(report, 19))
	u.says("3 of topics, and 16 of Kafka’s coordinators")
	u.reportHealth(fmt.Sprintf(report, 2000))
	u.says("2,000, including any of Kafka’s coordinators")
}

func TestNodeAgreesWithHealth(t *testing.T) {
	t.Parallel()
	u := startConsole(t)
	var node string
	u.wait(someGreen)
	u.check(u.eval(`import('./lib/live.js').then(({live}) => live.nodes[0].name)`, &node))
	u.diagnose(`{kind: 'node_not_ready', node: ` + quote(node) + `}`)
	u.wait(`row('Not ready') && ` + noneGreen)
	u.visit("#/nodes/" + node)
	u.wait(`says('A case of node_not_ready') && says('Up') && ` + noneGreen)
	u.diagnose()
	u.wait(someGreen)
}

func TestTopicShowsAllItsFindings(t *testing.T) {
	t.Parallel()
	u := startConsole(t)
	u.produceValues("orders", "x")
	const command = "whippet topic alter-config --from-factor 1 --replication-factor 3"
	u.diagnose(`{kind: 'under_replicated', topic: 'orders'}`, "{kind: 'one_replica', topic: 'orders', next_step: 'Run `"+command+"`.'}")
	u.visit("#/topics/orders")
	u.wait(`says('A case of under_replicated') && says('A case of one_replica')`)
	u.clickOn(`document.querySelector('.step code')`)
	u.wait(`getSelection().toString() === ` + quote(command))

	u.diagnose(`{kind: 'partition_offline', count: 188, topic: 'other'}`)
	u.says("this topic may be affected. The health check names only 1 of the cluster’s 188 cases.")
}

func TestGroupAgreesWithHealth(t *testing.T) {
	t.Parallel()
	u := startConsole(t)
	u.produceValues("orders", "x")
	member := u.kafkaClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	u.check(member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...))
	u.respond("/kafka/group/trend", `{state: 'keeping_up', consume_rate: 1, produce_rate: 1, lag: [{age: 0, messages: 1}]}`)
	u.visit("#/kafka-group?name=billing")
	u.wait(`says('Keeping up') && ` + someGreen)

	u.diagnose(`{kind: 'group_stuck', count: 21, group: 'other'}`)
	u.wait(`says('this group may be affected') && !says('Keeping up') && ` + noneGreen)
	u.reportHealth(`{reason: 'no answer'}, {status: 503}`)
	u.wait(`says('Health unknown: no answer') && !says('Keeping up') && ` + noneGreen)

	u.respond("/kafka/group", `{reason: 'no leader'}, {status: 503}`)
	u.diagnose(`{kind: 'partition_offline'}`)
	u.visit("#/kafka-group?name=unavailable")
	u.wait(`says('coordinator is unavailable') && says('A case of partition_offline')`)
}

func TestMirrorAgreesWithHealth(t *testing.T) {
	t.Parallel()
	profiles := t.TempDir()
	u := startConsole(t, whippettest.WithConfig(func(c *server.Config) { c.Mirror.ProfilesDir = profiles }))
	source := &kafkaUser{page: u.page, node: whippettest.Start(t)}
	source.producer = source.kafkaClient(kgo.AllowAutoTopicCreation())
	source.produceValues("payments", "p")
	address := source.node.KafkaAddr()
	u.check(os.WriteFile(filepath.Join(profiles, "old.toml"), []byte(`hosts = ["`+address+`"]`), 0o600))
	settings := wire.MirrorSettings{Name: "old", Profile: "old", Bootstrap: []string{address}, Topics: ".*"}
	u.check(u.iggyClient().CreateMirror(t.Context(), settings))
	u.click("Mirrors")
	u.wait(`row('Mirroring') && ` + someGreen)

	u.diagnose(`{kind: 'mirror_stopped', mirror: 'old', topic: 'payments', next_step: 'Look at the source.'}`)
	u.wait(`row('Not copying') && ` + noneGreen)
	u.click("old")
	u.wait(`says('Next step: Look at the source.') && row('payments') && ` + noneGreen)
	u.diagnose(`{kind: 'mirror_stopped', mirror: 'old', next_step: 'Resume it.'}`)
	u.click("payments")
	u.wait(`control('Partitions') && says('Next step: Resume it.')`)
}
