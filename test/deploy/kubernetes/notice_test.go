package kubernetes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/speed"
)

// rejoinTarget is the longest that the cluster should stay unready after its pods run again.
const rejoinTarget = 6 * time.Second

// awaitSettledLeaders waits until the pods lead partitions, and have run for longer than their addresses are cached.
func (r *release) awaitSettledLeaders(pods ...string) {
	r.t.Helper()
	const addressCache = 65 * time.Second
	await(r.t, "leaders on long running pods", func() error {
		var status struct{ Groups []struct{ Primary string } }
		out, err := r.tryCLI(nil, "cluster", "status", "--json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &status)
		}
		if err != nil {
			return err
		}
		for _, pod := range pods {
			leads := slices.ContainsFunc(status.Groups, func(g struct{ Primary string }) bool { return g.Primary == pod })
			if !leads || time.Since(r.loggedAt(pod, "node started")) < addressCache {
				return fmt.Errorf("%s has just started, or leads nothing", pod)
			}
		}
		return nil
	})
}

// loggedAt returns when a pod first logged a text.
func (r *release) loggedAt(pod, text string) time.Time {
	r.t.Helper()
	r.awaitLog(pod, text)
	before, _, _ := strings.Cut(r.kubectl("logs", pod, "--timestamps"), text)
	stamp, _, _ := strings.Cut(before[strings.LastIndex(before, "\n")+1:], " ")
	at, err := time.Parse(time.RFC3339Nano, stamp)
	r.must("", err)
	return at
}

// A machine leaves 15 s after its notice, which comes just after another pod's restart. Its node must have stopped by then.
func TestShortNoticeStallsNoClient(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install()
	l := startLoad(r)
	for round := range *rounds {
		r.awaitSettledLeaders("whippet-1", "whippet-2")
		l.measure(fmt.Sprint("short notice ", round+1), func() {
			r.kubectl("delete", "pod", "whippet-2")
			await(t, "the new pod", func() error {
				_, err := r.tryKubectl(nil, "wait", "pod/whippet-2", "--for", "condition=Ready", "--timeout", "20s")
				return err
			})
			r.kubectl("delete", "pod", "whippet-1", "--grace-period", "15", "--wait=false")
			expectAll(t, r.kubectl("logs", "whippet-1", "--follow"), "leadership of all partitions transferred", "node stopped")
			r.awaitReady()
		})
	}
	l.verify()
}

// The cluster's DNS still has the former addresses of the two pods.
func TestKilledPodsRejoinAtOnce(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install()
	r.checkRecords()
	r.awaitSettledLeaders("whippet-0")
	killed := []string{"whippet-1", "whippet-2"}
	for round := range *rounds {
		r.kubectl(append([]string{"delete", "pod", "--grace-period", "1"}, killed...)...)
		started := slices.MaxFunc([]time.Time{r.loggedAt(killed[0], "node started"), r.loggedAt(killed[1], "node started")}, time.Time.Compare)
		await(t, "the cluster to be ready", func() error {
			_, err := r.tryCLI(nil, "cluster", "wait", "--limit", "5s")
			return err
		})
		took := time.Since(started)
		t.Logf("round %d: the cluster was seen ready %.1f s after the second pod had started", round+1, took.Seconds())
		if took > rejoinTarget {
			speed.Missed(t, "the cluster was unready for %v", took)
		}
		r.checkRecords()
		r.awaitReady()
	}
}
