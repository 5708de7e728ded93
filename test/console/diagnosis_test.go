package console

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// followFinding goes from a finding to a stuck group and to its record. The node's responses are replaced, because it needs minutes to
// report such a group.
func (u *kafkaUser) followFinding() {
	_, err := u.admin.CreateTopic(u.t.Context(), 1, 1, map[string]*string{"retention.ms": new("3600000")}, "prod.shipping.parcel-7")
	u.check(err)
	for _, value := range []string{"good", "poison"} {
		u.check(u.producer.ProduceSync(u.t.Context(), &kgo.Record{Topic: "prod.shipping.parcel-7", Value: []byte(value)}).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("prod.shipping.parcel-7", 0, 1, -1)
	u.check(u.admin.CommitAllOffsets(u.t.Context(), "a/b", offsets))
	u.refresh()
	u.click("Topics")
	u.fill("Filter topics", "parcel  Shipping")
	u.cells("prod.shipping.parcel-7", "*", "1", "*", "2", "*", "1", "1 h", "delete", "1")
	u.wait(`!row('orders')`)
	u.click("Consumer groups")
	u.wait(`/\d (ms|s|min)$/.test(row('parcel-7').cells[5].textContent)`)

	u.check(u.eval(`(window.direct = fetch, window.canned = {}, window.fetch = async (url, o) => (
		canned[url.pathname] ? Response.json(...canned[url.pathname]) : direct(url, o)))`, nil))
	respond := func(path, arguments string) { u.check(u.eval(fmt.Sprintf("canned[%q] = [%s]", path, arguments), nil)) }
	showHealth := func(response, tone, words string) {
		respond("/cluster/health", response)
		u.visit("#/?" + tone)
		u.wait(fmt.Sprintf(`document.querySelector('.health.%s') && says(%s)`, tone, quote(words)))
	}
	showHealth(`{reason: 'no answer'}, {status: 503}`, "unknown", "Health unknown: no answer")
	showHealth(`{healthy: false, diagnosis: [{kind: 'new', severity: 'failure', summary: 'Corruption', count: 30,
		affected: [{text: '<b>corrupt', next_step: '', since: null}]}]}`, "bad", "<b>corrupt\nand 29 more")
	showHealth(`{healthy: true, diagnosis: [{kind: 'group_stuck', severity: 'warning', summary: 'Stuck', count: 1, affected: [{
		text: 'It has not moved.', next_step: 'Restart it.', since: (Date.now() - 864e5 * 3) * 1000,
		group: 'a/b', topic: 'prod.shipping.parcel-7', partition_id: 0, offset: 1}]}]}`, "warn", "Next step: Restart it.")
	u.says("for 3 d")
	u.shots("finding")
	respond("/kafka/group/trend", `{state: 'catching_up', consume_rate: 120, produce_rate: 80, catch_up_seconds: 40,
		lag: [{age: 15e6, messages: 2200}, {age: 0, messages: 1600}]}`)
	u.click("Group")
	u.wait(`says('Catching up') && says('Consumed/s\n120') && says('Caught up in\n40 s') && says('1,600')`)
	u.shots("trend")
	u.click("1")
	u.wait(`document.querySelector('pre').textContent === 'poison'`)
	u.check(u.eval(`window.fetch = direct`, nil))
}
