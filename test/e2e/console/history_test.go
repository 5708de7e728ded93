package console

import "testing"

// The node's history reaches the charts with its own times, also if a request of the first poll is slow or fails.
func TestHistoryAfterReload(t *testing.T) {
	t.Parallel()
	b := launch(t)
	c := cluster(t, "")
	p := b.open(t, "http://"+c.Nodes()[0].Addresses().HTTP+"/ui", 1280, 900)
	p.logIn("iggy", "iggy")
	p.says("Healthy")

	p.do("Fetch.enable", map[string]any{"patterns": []any{map[string]any{"urlPattern": "*/cluster/placement"}}})
	p.reload()
	p.wait(`window.arrived = performance.getEntriesByType('resource').find((e) => e.name.endsWith('activity/history')).responseEnd`)
	p.wait(`window.handled = arrived + 3000`)                        // the page's script has seen the response by then
	p.wait(`(window.released = performance.now()) > handled + 5000`) // the newest sample is younger than that
	p.do("Fetch.disable", nil)
	p.wait(`live.history.length > 1`)
	var late int
	p.check(p.eval(`live.history.map(({time}) => time - performance.timeOrigin).filter((t) => t > handled && t < released).length`, &late))
	if late > 0 {
		t.Errorf("%d of the node's samples are dated after the response that contained them", late)
	}

	p.do("Network.enable", nil)
	p.do("Network.setBlockedURLs", map[string]any{"urls": []string{"*/activity/history"}})
	p.reload()
	p.wait(`live.history.length > 0`)
	p.do("Network.setBlockedURLs", map[string]any{"urls": []string{}})
	p.wait(`live.history.some(({time}) => time < performance.timeOrigin)`)
	p.sound()
}

// reload loads the page again, and gives expressions the console's data as live.
func (p *page) reload() {
	p.t.Helper()
	p.check(p.eval(`window.stale = true`, nil))
	p.do("Page.reload", nil)
	p.wait(`!window.stale && document.readyState === 'complete'`)
	p.check(p.eval(`import('./lib/live.js').then(({live}) => { window.live = live; })`, nil))
}
