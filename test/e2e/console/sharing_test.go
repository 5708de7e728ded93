package console

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/whippettest"
)

const storedToken = `JSON.parse(localStorage.getItem('whippet-session:/')).token`

// showNumbers views what Java's LongSerializer and DoubleSerializer write, and ends with a search for one key.
func (f *recordFixture) showNumbers(t *testing.T) {
	long := func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
	f.produce(t,
		&kgo.Record{Topic: "counts", Key: long(42), Value: long(-9007199254740993)},
		&kgo.Record{Topic: "counts", Key: long(-7), Value: long(int64(math.Float64bits(0.1)))})
	f.openTopic("counts")
	f.click("Offset 1 of partition 0")
	f.click("Long")
	f.says("-9007199254740993")
	f.choose("Keys as", "Long")
	f.choose("Values as", "Double")
	f.cells("2", "0", "*", "8 B", "-7", "0.1")
	f.cells("0", "0", "*", "5 B", "null", "first")
	f.choose("Values as", "Long")
	f.choose("Partition", "0")
	f.choose("Start from", "Append time")
	f.check(f.eval(`field('Time').value = '2020-01-01T00:00'`, nil))
	f.fill("Key equals", "42")
	f.press("Enter")
	f.lists("-9007199254740993")
	f.click("Offset 1 of partition 0")
	f.wait(`document.querySelector('pre').textContent === '42' && !says('Not decoded')`)
	f.shot("numbers")
}

// useSecondTab opens the link to the current search in another time zone, and then renews, ends and begins the login of both tabs.
func (f *recordFixture) useSecondTab(t *testing.T) {
	var link, token string
	f.check(f.eval("location.href", &link))
	other := &recordFixture{page: f.b.open(t, "about:blank", 1280, 900)}
	defer other.close()
	other.do("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"})
	other.do("Page.navigate", map[string]any{"url": link})
	other.lists("-9007199254740993")
	other.wait(`field('Time').value.startsWith('2020-01-01T09:00') && field('Partition').value === '0' && location.href === ` + quote(link))
	var jar struct{ Cookies []any }
	if f.check(f.b.call("", "Storage.getCookies", struct{}{}, &jar)); len(jar.Cookies) > 0 {
		t.Errorf("the browser would add these cookies to the requests of other sites: %v", jar.Cookies)
	}

	const renew = `import('./lib/api.js').then((api) => {
		const now = Date.now;
		Date.now = () => now() + 45 * 60e3;
		window.renewal = api.refresh();
		Date.now = now;
	})`
	f.fill("Contains", "draft")
	f.check(f.eval(`(window.send = fetch, window.fetch = (url, o) => (
		window.bearer = o.headers?.Authorization ?? window.bearer, send(url, o)), `+storedToken+")", &token))
	// A slow response makes the page probe the node, with a request that has no headers.
	f.check(f.eval(`fetch(new URL('/servingz', location), {}).then((response) => response.text())`, nil))
	other.check(other.eval(renew, nil))
	f.wait(storedToken + " !== " + quote(token))
	f.refresh()
	f.wait(`window.bearer === 'Bearer ' + ` + storedToken + ` && field('Contains').value === 'draft'`)

	// The response to a renewal arrives after the logout.
	other.check(other.eval(`(window.send = fetch, window.fetch = (url, o) => send(url, o).then((response) => (
		url.pathname.endsWith('refresh-token') ? new Promise((resolve) => { window.deliver = () => resolve(response); }) : response)), `+
		renew+")", nil))
	other.wait("window.deliver")
	f.logOut()
	other.wait(`says('Your session has ended') && !says('counts')`)
	other.check(other.eval("(deliver(), renewal)", nil))
	other.wait(`localStorage.getItem('whippet-session:/') === null`)
	other.logIn(whippettest.Username, whippettest.Password)
	f.lists("-9007199254740993")
	other.sound()
}

// tellLongNamesApart filters for two internal topics of Kafka Streams, by typing and by a link. No name or column may be cut off.
func (u *kafkaUser) tellLongNamesApart() {
	const store = "fraud-detection-production-eu-west-1-KSTREAM-AGGREGATE-STATE-STORE-0000000003-"
	const whole = `row('changelog') && row('repartition') && !row('orders') &&
		[...document.querySelectorAll('.table, .table .name')].every((e) => e.scrollWidth <= e.clientWidth)`
	_, err := u.admin.CreateTopics(u.t.Context(), 1, 1, nil, store+"changelog", store+"repartition")
	u.check(err)
	u.refresh()
	u.click("Topics")
	u.fill("Filter topics", "kstream")
	u.wait(whole + ` && location.hash === '#/topics?search=kstream'`)
	u.shot("long names")
	u.click("Overview")
	u.says("Controller")
	u.check(u.eval(`location.hash = document.querySelector('a[href^="#/nodes/"]').hash + '?search=kstream&config=web_ui'`, nil))
	u.wait(whole + ` && row('http.web_ui') && !row('http.address')`)
	u.shot("long names on a node")
}
