package console

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const parcels = "prod.shipping.parcel-7"

// followFinding goes from a finding to a stuck group and to its record. The node's responses are replaced, because it needs minutes to
// report such a group.
func (u *kafkaUser) followFinding() {
	_, err := u.admin.CreateTopic(u.t.Context(), 1, 1, map[string]*string{"retention.ms": new("3600000")}, parcels)
	u.check(err)
	for _, value := range []string{"good", "poison"} {
		u.check(u.producer.ProduceSync(u.t.Context(), &kgo.Record{Topic: parcels, Value: []byte(value)}).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset(parcels, 0, 1, -1)
	u.check(u.admin.CommitAllOffsets(u.t.Context(), "a/b", offsets))
	u.refresh()
	u.click("Topics")
	u.fill("Filter topics", "parcel  Shipping")
	u.cells(parcels, "*", "1", "*", "2", "*", "1", "1 h", "delete", "1")
	u.wait(`!row('orders')`)
	u.click("Consumer groups")
	u.wait(`/\d (ms|s|min)$/.test(row('parcel-7').cells[5].textContent)`)

	u.interceptResponses()
	showHealth := func(response, tone, words string) {
		u.respond("/cluster/health", response)
		u.visit("#/?" + tone)
		u.wait(fmt.Sprintf(`document.querySelector('.health.%s') && says(%s)`, tone, quote(words)))
	}
	showHealth(`{reason: 'no answer'}, {status: 503}`, "unknown", "Health unknown: no answer")
	showHealth(`{healthy: false, diagnosis: [{kind: 'new', severity: 'failure', summary: 'Corruption', count: 30,
		affected: [{text: '<b>corrupt', next_step: '', since: null}]}]}`, "bad", "<b>corrupt\nThe health check names only 1 of the cluster’s 30 cases.")
	showHealth(`{healthy: true, diagnosis: [{kind: 'group_stuck', severity: 'warning', summary: 'Stuck', count: 1, affected: [{
		text: 'It has not moved.', next_step: 'Restart it.', since: (Date.now() - 864e5 * 3) * 1000,
		group: 'a/b', topic: 'prod.shipping.parcel-7', partition_id: 0, offset: 1}]}]}`, "warn", "Next step: Restart it.")
	u.says("for 3 d")
	u.shots("finding")
	u.respond("/kafka/group/trend", `{state: 'catching_up', consume_rate: 120, produce_rate: 80, catch_up_seconds: 40,
		lag: [{age: 15e6, messages: 2200}, {age: 0, messages: 1600}]}`)
	u.click("Group")
	u.wait(`says('It has not moved.') && says('Stuck See the diagnosis') && !says('Catching up') && !says('Caught up in')`)
	u.diagnose()
	u.wait(`says('Catching up') && says('Consumed/s\n120') && says('Caught up in\n40 s') && says('1,600')`)
	u.shots("trend")
	u.click("1")
	u.wait(`document.querySelector('pre').textContent === 'poison'`)
	u.viewBlockedGroup()
	u.viewOfflineTopic()
	u.viewQueueAndQuotaFindings()
	u.diagnose()
	u.check(u.eval(`window.fetch = direct`, nil))
}

// interceptResponses must precede respond.
func (u *kafkaUser) interceptResponses() {
	u.t.Helper()
	u.check(u.eval(`(window.direct = fetch, window.canned = {}, window.fetch = async (url, o) => (
		canned[url.pathname] ? Response.json(...canned[url.pathname]) : direct(url, o)))`, nil))
}

// respond replaces the responses for a path. It takes the arguments of Response.json.
func (u *kafkaUser) respond(path, arguments string) {
	u.t.Helper()
	u.check(u.eval(fmt.Sprintf("void (canned[%q] = [%s])", path, arguments), nil))
}

// diagnose makes the health check report one case for each argument, which has its kind and its names.
func (u *kafkaUser) diagnose(cases ...string) {
	u.t.Helper()
	u.reportHealth(`{healthy: true, diagnosis: [` + strings.Join(cases, ",") + `].map(({kind, count = 1, ...names}) => (
		{kind, count, severity: 'warning', summary: 'Cases', affected: [{text: 'A case of ' + kind, next_step: '', ...names}]}))}`)
}

// reportHealth replaces the response of the health check, and has the page fetch it.
func (u *kafkaUser) reportHealth(arguments string) {
	u.t.Helper()
	u.respond("/cluster/health", arguments)
	u.check(u.eval(`import('./lib/health.js').then((health) => health.expireHealth())`, nil))
	u.refresh()
}

func (u *kafkaUser) viewBlockedGroup() {
	producer := u.kafkaClient(kgo.TransactionalID("parcels"), kgo.TransactionTimeout(time.Hour))
	send := func() { u.check(producer.ProduceSync(u.t.Context(), &kgo.Record{Topic: parcels}).FirstErr()) }
	for range 2 { // only a marker between records is counted
		u.check(producer.BeginTransaction())
		send()
		u.check(producer.EndTransaction(u.t.Context(), kgo.TryCommit))
	}
	u.check(producer.BeginTransaction())
	send()
	u.respond("/kafka/group/trend", `{state: 'caught_up', consume_rate: 0, produce_rate: 0, lag: [{age: 0, messages: 0}]}`)
	u.visit("#/kafka-group?name=a/b")
	u.wait(`says('before the open transaction') && !says('Caught up') && !says('Produced/s')`)
	u.wait(`[...document.querySelectorAll('td')].some((cell) => cell.textContent.includes('1 blocked'))`)
	u.cells(parcels, "0", "*", "0", "1", "7")

	u.diagnose(`{kind: 'transaction_blocking', count: 21, topic: '`+parcels+`'}`,
		`{kind: 'group_stuck', group: 'other', topic: '`+parcels+`'}`)
	u.wait(`says('Topic blocked See the diagnosis') && !says('group_stuck')`)
	u.click("Consumer groups")
	u.cells("a/bTopic blocked")
	u.says("some rows may not be marked")
	u.click("Topics")
	u.cells(parcels + "Topic blocked")
	u.cells("orders")
	u.click(parcels)
	u.wait(`says('A case of transaction_blocking') && says('4 records · the topic’s total also counts transaction markers')`)
	send()
	u.refresh()
	u.wait(`control('Refresh') && !says('new record')`)
	u.check(producer.EndTransaction(u.t.Context(), kgo.TryAbort))
}

func (u *kafkaUser) viewOfflineTopic() {
	u.respond("/activity/streams", `(await (await import('./lib/api.js')).get('activity/streams?include=pin&policy=true')).map((stream) => (
		{...stream, topics: stream.topics.map((topic) => ({...topic, primaries: [-1]}))}))`)
	u.respond("/kafka/group/trend", `{state: 'unknown'}`)
	u.diagnose(`{kind: 'partition_offline', topic: '` + parcels + `'}`)
	u.visit("#/kafka-group?name=a/b")
	u.heading("a/b")
	u.wait(`says('A case of partition_offline') && !says('The trend is unknown')`)
	u.do("Fetch.enable", map[string]any{"patterns": []any{map[string]any{"urlPattern": "*/messages/search*"}}})
	u.click(parcels)
	u.says("Partition 0 has no leader")
	u.do("Fetch.disable", nil)
	u.wait(`says('poison') && !says('has no leader')`)
	u.click("Partitions")
	u.cells("0", "unknown", "unknown", "unknown", "unknown", "unknown", "No leader")
	u.check(u.eval(`delete canned['/activity/streams']`, nil))
}

func (u *kafkaUser) viewQueueAndQuotaFindings() {
	u.diagnose(`{kind: 'queue_without_worker', topic: 'orders', queue: 'jobs'}`, `{kind: 'queue_dropping', topic: '007', queue: 'jobs'}`,
		`{kind: 'tenant_throttled', user: 'busy'}`)
	u.click("Queues")
	u.cells("jobsNo worker")
	u.click("jobs")
	u.wait(`says('A case of queue_without_worker') && !says('queue_dropping')`)
	u.respond("/quotas", `{total: 2, quotas: ['busy', 'idle'].map((name) => (
		{entity: [{type: 'user', name}], values: {producer_byte_rate: 99.7e6}}))}`)
	u.click("Quotas")
	u.says("A case of tenant_throttled")
	u.cells("user busy User throttled")
	u.cells("user idle", "Produce rate 100 MB/s")
}
