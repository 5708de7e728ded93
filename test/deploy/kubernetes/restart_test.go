package kubernetes

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/speed"
)

// stallTarget is the longest that a record should wait during a restart.
const stallTarget = 3 * time.Second

// programs is where test/interop/kafka/install puts the clients.
const programs = "../../../bin/interop-kafka"

// load is every client, running against one release.
type load struct {
	*release

	ledgers []*ledger
	stops   []func()
}

// startLoad returns once all clients are producing and consuming.
func startLoad(r *release) *load {
	r.t.Helper()
	to := target{host: "whippet." + r.namespace + ".svc", password: r.secretValue("whippet", "root-password"), rack: r.clientRack}
	_, err := net.DefaultResolver.LookupHost(r.t.Context(), to.host)
	if err != nil {
		r.t.Skipf("the clients run on this machine, which cannot reach the cluster: %v", err)
	}
	jars, _ := filepath.Glob(programs + "/kafka/kafka-clients-*.jar") // the patterns are valid
	logging, _ := filepath.Glob(programs + "/kafka/slf4j-api-*.jar")
	classPath := strings.Join(append(jars, logging...), ":")
	l := &load{release: r}
	r.t.Cleanup(l.stop)
	for _, c := range []struct {
		name  string
		start loadFunc
	}{
		{"java", program("java", "-XX:TieredStopAtLevel=1", "-cp", classPath, "testdata/Load.java")},
		{"librdkafka", program(programs+"/python/bin/python", "testdata/load.py", "librdkafka")},
		{"franz-go", franzGo},
		{"go", goClient},
		{"iggy", program(programs+"/python/bin/python", "testdata/load.py", "iggy")},
	} {
		to.topic = c.name
		r.cli("topic", "create", to.topic, "--partitions", strconv.Itoa(loadPartitions))
		records := &ledger{client: c.name, records: map[string]*record{}}
		stop, err := c.start(to, records)
		if err != nil {
			r.t.Fatalf("start %s: %v", c.name, err)
		}
		l.ledgers = append(l.ledgers, records)
		l.stops = append(l.stops, stop)
	}
	l.awaitCaughtUp()
	l.awaitCaughtUp() // the first records have waited for the groups to form
	return l
}

func (l *load) stop() {
	for _, stop := range l.stops {
		stop()
	}
	l.stops = nil
}

// awaitCaughtUp waits until every record that was sent before the call is acknowledged and read.
func (l *load) awaitCaughtUp() {
	l.t.Helper()
	now := time.Now()
	for _, records := range l.ledgers {
		await(l.t, "the clients to catch up", func() error { return records.caughtUp(now) })
	}
}

// measure reports how long records wait during an operation.
func (l *load) measure(name string, operation func()) {
	l.t.Helper()
	began := time.Now()
	operation()
	ended := time.Now()
	l.awaitCaughtUp()
	var waits []string
	for _, records := range l.ledgers {
		ack, read := records.longestWaits(began, ended)
		waits = append(waits, fmt.Sprintf("%s %.1f/%.1f", records.client, ack.Seconds(), read.Seconds()))
		if max(ack, read) > stallTarget {
			speed.Missed(l.t, "%s: a record of %s waited for %v", name, records.client, max(ack, read))
		}
	}
	l.t.Logf("%s took %v; longest wait in seconds until acknowledged/read: %s",
		name, ended.Sub(began).Round(time.Second), strings.Join(waits, ", "))
}

// verify stops the clients, and reads their topics again.
func (l *load) verify() {
	l.t.Helper()
	l.stop()
	for _, records := range l.ledgers {
		acked, err := records.verify(strings.Fields(l.cli("topic", "consume", records.client, "--offset", ":end", "--values-only")))
		if err != nil {
			l.t.Error(err)
		}
		l.t.Logf("%s: %d records acknowledged", records.client, acked)
	}
}

// evictAll evicts one pod after the other as soon as the disruption budget allows it, as draining every machine does.
func (r *release) evictAll() {
	r.t.Helper()
	for _, pod := range r.pods() {
		name, uid, _ := strings.Cut(pod, "/")
		await(r.t, "the eviction of "+name, func() error { return r.evict(name) })
		await(r.t, "the replacement of "+name, func() error {
			current, err := r.tryKubectl(nil, "get", "pod", name, "--output", "jsonpath={.metadata.uid}")
			if current == uid {
				return fmt.Errorf("pod %s is still running", pod)
			}
			return err
		})
	}
	r.awaitReady()
}

func TestRestartsStallNoClient(t *testing.T) {
	for name, restart := range map[string]func(r *release, round int){
		"rollout": func(r *release, round int) {
			if round%2 == 0 {
				r.kubectl("rollout", "restart", "statefulset/whippet")
				r.awaitReady()
			} else {
				r.upgrade(fmt.Sprint("podLabels.round=", round))
			}
		},
		"eviction": func(r *release, _ int) { r.evictAll() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRelease(t)
			r.install()
			l := startLoad(r)
			for round := range *rounds {
				l.measure(fmt.Sprint(name, " ", round+1), func() { restart(r, round) })
			}
			l.verify()
		})
	}
}
