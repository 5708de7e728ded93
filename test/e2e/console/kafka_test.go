package console

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// oddGroup looks like a number, a path, markup and parts of an address.
const oddGroup = "007 <b>/../?&#%注文"

// kafkaUser is a console on a node that has only Kafka clients.
type kafkaUser struct {
	*page

	node     *whippettest.Server
	producer *kgo.Client
	admin    *kadm.Client
}

// TestKafkaPages follows a Kafka user, who never meets a stream. Its steps share one node and one browser, and depend on each other.
func TestKafkaPages(t *testing.T) {
	t.Parallel()
	b, profiles := launch(t), t.TempDir()
	u := &kafkaUser{node: whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) {
		c.HTTP.WebUI, c.Kafka.Scram, c.Mirror.ProfilesDir = true, true, profiles
	}))}
	u.page = b.open(t, u.node.URL()+"/ui", 1280, 900)
	u.producer = u.kafkaClient(kgo.ClientID("<i>shop</i>"), kgo.SoftwareNameAndVersion("till", "1.2.3"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	u.admin = kadm.NewClient(u.producer)
	u.logIn(whippettest.Username, whippettest.Password)

	u.createTopics()
	u.editConfigs()
	member := u.joinGroup()
	u.viewNodeAndConnections()
	u.viewAsReaderOfOneTopic()
	u.resetGroup(member)
	u.deleteRecords()
	u.deleteGroups()
	u.viewMixedGroup()
	u.abortTransaction()
	u.viewMirror(profiles)
	u.viewQueue()
	u.manageACLs()
	u.manageQuotas()
	u.viewExternalUser()
	u.viewAsAuditor()
	u.deleteMirror()
	u.tellLongNamesApart()
	u.followFinding()
	u.enableTiering()
	u.viewIncompleteData()
	u.sound()
}

func (u *kafkaUser) kafkaClient(options ...kgo.Opt) *kgo.Client {
	u.t.Helper()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(u.node.KafkaAddr()))...)
	u.check(err)
	u.t.Cleanup(c.Close)
	return c
}

// expectConfig checks a config of the topic orders through Kafka's API.
func (u *kafkaUser) expectConfig(name, want string) {
	u.t.Helper()
	described, err := u.admin.DescribeTopicConfigs(u.t.Context(), "orders")
	u.check(err)
	got := map[string]string{}
	for _, c := range described[0].Configs {
		got[c.Key] = c.MaybeValue()
	}
	if got[name] != want {
		u.t.Errorf("%s is %q, want %q", name, got[name], want)
	}
}

// expectOffsets checks a group's offsets in partition 0 of orders and of 007 through Kafka's API; -1 is none.
func (u *kafkaUser) expectOffsets(group string, want ...int64) {
	u.t.Helper()
	offsets, err := u.admin.FetchOffsets(u.t.Context(), group)
	u.check(err)
	for i, topic := range []string{"orders", "007"} {
		got := int64(-1)
		if o, ok := offsets.Lookup(topic, 0); ok {
			got = o.At
		}
		if got != want[i] {
			u.t.Errorf("group %q has offset %d in %s, want %d", group, got, topic, want[i])
		}
	}
}

func TestGroupThatHasLeftATopic(t *testing.T) {
	t.Parallel()
	b := launch(t)
	u := &kafkaUser{node: whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.HTTP.WebUI = true }))}
	u.page = b.open(t, u.node.URL()+"/ui", 1280, 900)
	producer := u.kafkaClient(kgo.AllowAutoTopicCreation())
	var offsets kadm.Offsets
	for _, topic := range []string{"old", "new"} {
		u.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
		offsets.AddOffset(topic, 0, 0, -1)
	}
	u.check(kadm.NewClient(producer).CommitAllOffsets(t.Context(), "billing", offsets))
	member := u.kafkaClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("new"), kgo.DisableAutoCommit())
	u.check(member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...))

	u.logIn(whippettest.Username, whippettest.Password)
	u.click("Consumer groups")
	u.cells("billing", "new, old", "Stable", "1", "0")
	u.click("billing")
	u.says("Total lag\n0")
	u.says("Time lag\n–")
	u.cells("old", "0", "none", "0", "0", "1", "1Not subscribed", "–")
	u.shots("left topic")
	u.visit("#/topics/old/consumers")
	u.cells("billing", "Kafka group", "1", "not subscribed")
	u.sound()
}

func TestNewTopicOnANodeWithDefaults(t *testing.T) {
	t.Parallel()
	b := launch(t)
	u := &kafkaUser{node: whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) {
		c.HTTP.WebUI, c.Kafka.DefaultTopicConfigs = true, map[string]string{"retention.ms": "3000", "cleanup.policy": "compact"}
	}))}
	u.page = b.open(t, u.node.URL()+"/ui", 1280, 900)
	u.admin = kadm.NewClient(u.kafkaClient())
	u.logIn(whippettest.Username, whippettest.Password)
	u.click("New topic")
	u.fill("Name", "orders")
	u.fill("Retention time", "never")
	u.choose("Cleanup policy", "Retention")
	u.click("Create topic")
	u.heading("orders")
	u.expectConfig("retention.ms", "-1")
	u.expectConfig("cleanup.policy", "delete")

	u.click("Topics")
	u.click("New topic")
	u.fill("Name", "plain")
	u.click("Create topic")
	u.heading("plain")
	u.click("Configuration")
	u.wait(`row('cleanup.policy').innerText.includes('compact')`)
}

func (u *kafkaUser) createTopics() {
	u.click("New topic")
	u.fill("Name", "orders")
	u.fill("Partitions", "1")
	u.fill("Retention time", "7d")
	u.fill("Other configs", "retention.bytez=1")
	u.click("Create topic")
	u.says(`Unknown topic config "retention.bytez"`)
	u.fill("Other configs", "retention.bytes = 777 MB")
	u.click("Create topic")
	u.heading("orders")
	u.expectConfig("retention.ms", "604800000")

	_, err := u.admin.CreateTopic(u.t.Context(), 1, 1, nil, "007")
	u.check(err)
	for range 10 {
		records := []*kgo.Record{{Topic: "orders", Value: []byte("o")}, {Topic: "007", Value: []byte("p")}}
		u.check(u.producer.ProduceSync(u.t.Context(), records...).FirstErr())
	}
	u.visit("#/topics/007/partitions") // the page has not seen this topic yet
	u.heading("007")
	u.cells("0", "0", "10", "10")
	u.click("Topics")
	u.wait(`row('orders') && row('007') && !document.querySelector('main').innerText.includes('kafka')`)
	u.visit("#/topics/100%")
	u.says("Topic not found")
}

func (u *kafkaUser) editConfigs() {
	u.visit("#/topics/orders/settings")
	u.click("Edit retention.bytes")
	u.wait(`field('Value').value === '777 MB'`)
	u.shot("edit config")
	u.fill("Value", "2 GiB")
	u.click("Save")
	u.cells("*", "21474836482 GiB", "Topic")
	u.expectConfig("retention.bytes", "2147483648")
	u.wait(`!control('Settings') && !control('Edit message_expiry') && control('Edit replication_factor') && row('durability')`)
	u.wait(`row('segment.jitter.ms').querySelector('.badge').textContent === 'No effect' && !row('segment.ms').querySelector('.badge')`)
	u.shots("configuration")
	u.click("Edit segment.ms")
	u.fill("Value", "soon")
	u.click("Save")
	u.says(`Invalid value "soon" for segment.ms`)
	u.fill("Value", "1h")
	u.click("Save")
	u.says("segment.ms saved.")
	u.expectConfig("segment.ms", "3600000")
	u.click("Reset retention.bytes")
	u.click("Reset")
	u.says("retention.bytes reset.")
	u.expectConfig("retention.bytes", "-1")
	for _, step := range [][2]string{{"true", "replicated"}, {"false", "persisted"}} {
		u.click("Edit write.caching")
		u.choose("Value", step[0])
		u.click("Save")
		u.wait(`row('durability').cells[1].textContent === ` + quote(step[1]))
		u.expectConfig("write.caching", step[0])
	}
}

// joinGroup returns a member of oddGroup, which has committed offset 4 in orders and nothing in 007.
func (u *kafkaUser) joinGroup() *kgo.Client {
	member := u.kafkaClient(kgo.ClientID("<b>billing</b>"), kgo.ConsumerGroup(oddGroup), kgo.ConsumeTopics("orders", "007"),
		kgo.DisableAutoCommit())
	for read := 0; read < 20; {
		fetches := member.PollFetches(u.t.Context())
		u.check(fetches.Err())
		read += fetches.NumRecords()
	}
	u.check(member.CommitRecords(u.t.Context(), &kgo.Record{Topic: "orders", Offset: 3, LeaderEpoch: -1}))
	id, _ := member.GroupMetadata()

	u.click("Consumer groups")
	u.cells(oddGroup, "007, orders", "Stable", "1", "6", "*", "Kafka")
	u.wait(`document.querySelectorAll('tbody tr').length === 1`)
	u.click(oddGroup)
	u.heading(oddGroup)
	u.cells("<b>billing</b>", id, "127.0.0.1", "*", "6")
	u.cells("orders", "0", "<b>billing</b>", "0", "4", "10", "6")
	u.cells("007", "0", "<b>billing</b>", "0", "none", "10", "unknown")
	u.shots("kafka group")

	u.visit("#/streams/0/topics/0/kafka-group?name=" + url.QueryEscape(oddGroup)) // the group's address on one topic
	u.wait(`location.hash.startsWith('#/kafka-group?')`)
	u.heading(oddGroup)
	return member
}

func (u *kafkaUser) viewNodeAndConnections() {
	u.click("Overview")
	u.clickOn(`document.querySelector('a[href^="#/nodes/"]')`)
	u.says("Kafka address\n" + u.node.KafkaAddr())
	u.says("Broker ID\n0")
	u.cells("orders", "1")
	u.fill("Filter keys", "web_ui")
	u.cells("http.web_ui", "true")
	u.shots("node")
	u.click("Connections of this node")
	u.cells("<i>shop</i>", whippettest.Username, "till 1.2.3", "–", "Kafka")
	u.shots("connections")
	u.click(oddGroup)
	u.heading(oddGroup)
}

// viewAsReaderOfOneTopic may see the group "both" on orders, but not as a whole.
func (u *kafkaUser) viewAsReaderOfOneTopic() {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 2, -1)
	offsets.AddOffset("007", 0, 2, -1)
	u.check(u.admin.CommitAllOffsets(u.t.Context(), "both", offsets))
	u.visit("#/kafka-group?name=both")
	u.check(u.eval(`import('./lib/api.js').then((api) => api.change('POST', 'users', {username: 'reader', password: 'secret-1',
		status: 'active',
		permissions: {global: {}, streams: {0: {topics: {0: {read_topic: true}}}}}}))`, nil))
	switchUser := func(to, password string) {
		u.logOut()
		u.logIn(to, password)
	}
	switchUser("reader", "secret-1")
	u.says("You do not have permission to view this group")
	u.visit("#/connections")
	u.says("You do not have permission to view connections")
	u.click("Consumer groups")
	u.cells("both", "orders", "Empty", "0", "8", "*", "Kafka")
	u.click("both")
	u.says("Only users who may consume in this group can see its members.")
	u.cells("0", "2", "9", "8")
	switchUser(whippettest.Username, whippettest.Password)
	u.says("Coordinator")
	u.visit("#/kafka-group?name=" + url.QueryEscape(oddGroup))
	u.heading(oddGroup)
}

func (u *kafkaUser) resetGroup(member *kgo.Client) {
	u.click("Reset offsets")
	u.choose("Reset to", "Latest")
	u.click("Preview")
	u.says("The group has 1 member.")
	u.cells("orders", "0", "4", "10", "skips 6")
	u.narrow("preview")
	u.click("Commit 2 offsets")
	u.wait(`document.querySelector('dialog .refusal').textContent.includes('member')`)
	u.expectOffsets(oddGroup, 4, -1)

	u.check(member.LeaveGroupContext(u.t.Context()))
	u.choose("Reset to", "Shift by") // discards the preview
	u.fill("Number of records", "-3")
	u.click("Preview")
	u.cells("orders", "0", "4", "1", "replays 3")
	u.expectOffsets(oddGroup, 4, -1)
	u.click("Commit 1 offset")
	u.cells("orders", "0", "unassigned", "0", "1", "10", "9")
	u.says("This group has no members.")
	u.expectOffsets(oddGroup, 1, -1)

	u.click("Consumer groups")
	u.click("New Kafka group")
	u.fill("Group ID", "..")
	u.fill("Topic", "007")
	u.choose("Start at", "Offset")
	u.fill("Next offset to consume", "5")
	u.click("Preview")
	u.click("Commit 1 offset")
	u.heading("..")
	u.expectOffsets("..", -1, 5)
}

func (u *kafkaUser) deleteRecords() {
	u.visit("#/topics/orders/partitions")
	u.click("Delete records")
	u.fill("Before offset", "11")
	u.confirmEffect("Delete records", "This deletes up to 11 records.", "Delete these records")
	u.says("The offset is beyond the end of the partition")
	u.fill("Before offset", "7")
	u.confirmEffect("Delete records", "This deletes up to 7 records.", "Delete these records")
	u.cells("0", "7", "10", "3")
	u.click("Consumers")
	u.click(oddGroup)
	u.cells("orders", "0", "unassigned", "7", "16 deleted unread", "10", "3") // offset 1, and 6 deleted
}

func (u *kafkaUser) deleteGroups() {
	u.click("Delete offsets")
	u.click("Delete offsets")
	u.says("Offsets deleted.")
	u.expectOffsets(oddGroup, -1, -1)
	u.click("Consumer groups")
	u.click("..")
	u.click("Delete group")
	u.click("Delete group")
	u.says("Consumer group deleted.")
	u.visit("#/kafka-group?name=..")
	u.says("Consumer group not found")
}

// viewMixedGroup shows a group whose classic member does not release the partition that the new member is to get.
func (u *kafkaUser) viewMixedGroup() {
	old := u.kafkaClient(kgo.ClientID("old"), kgo.ConsumerGroup("mixed"), kgo.ConsumeTopics("orders", "007"), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll())
	defer old.CloseAllowingRebalance()
	u.check(old.PollRecords(u.t.Context(), 1).Err())
	next := u.kafkaClient(kgo.ClientID("new"), kgo.ConsumerGroup("mixed"), kgo.ConsumeTopics("orders", "007"), kgo.ServerSideBalancer())
	defer next.Close()
	u.visit("#/kafka-group?name=mixed")
	u.heading("mixed")
	u.says("Reconciling")
	u.says("Group type\nconsumer")
	u.wait(`row('old').innerText.includes('Classic protocol') && !row('new').innerText.includes('Classic protocol')`)
	u.shots("mixed group")
}

// viewIncompleteData edits the node's responses in the browser to what they are while another node is down, or in a large cluster.
func (u *kafkaUser) viewIncompleteData() {
	const many = 50_000
	u.check(u.eval(fmt.Sprintf(`(() => {
		const edits = {
			'/kafka/groups': () => ({complete: false, groups: []}),
			'/connections': () => ({unreachable_nodes: ['far'], connections: []}),
			'/transactions': () => ({complete: false, total: 0, next: null, transactions: []}),
			'/blocked-partitions': () => ({unavailable_partitions: 2, total: 0, partitions: []}),
			'/activity/streams': ([stream]) => [{...stream, topics: Array.from({length: %d}, (_, id) => (
				{id, name: 't' + id, kafka_name: 't' + id, primaries: [0], figures: {...stream.topics[0].figures, groups: [], lag_unknown: true}}))}],
		};
		const real = window.fetch;
		window.fetch = async (url, options) => {
			if (url.pathname === '/kafka/group') return new Response('', {status: 503});
			const response = await real(url, options);
			return edits[url.pathname] ? Response.json(edits[url.pathname](await response.json())) : response;
		};
	})()`, many), nil))
	u.click("Consumer groups")
	u.wait(`says('some Kafka groups may be missing') && !says('No consumer groups')`)
	u.visit("#/kafka-group?name=both")
	u.says("The group’s coordinator is unavailable.")
	u.click("Connections")
	u.wait(`says('No response from far') && !says('No clients')`)
	u.click("Transactions")
	u.wait(`says('some transactions may be missing') && says('Could not check 2 partitions') && !says('No open transaction')`)
	u.click("Overview")
	u.refresh()
	u.says("All groups\nunknown")
	u.click("All 50,000 topics")
	u.says("Show 100 more of 50,000")
	u.fill("Filter topics", "T49999")
	u.cells("t49999", "*", "1", "*", "*", "*", "unknown")
	u.click("Users")
	u.click("Permissions of reader")
	u.fill("Filter streams and topics", "t49999")
	u.choose("Add permissions for", "t49999")
	u.wait(`document.querySelector('dialog [data-key="0/49999"] legend').textContent === 't49999'`)
}
