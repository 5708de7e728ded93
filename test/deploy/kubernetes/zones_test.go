package kubernetes

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"
)

const (
	metricsToken  = "a-metrics-token-for-this-test-only"
	followerFetch = "settings.kafka.follower_fetch=true,settings.http.metrics.token=" + metricsToken
)

var rackBytes = regexp.MustCompile(`(?m)^whippet_kafka_rack_fetch_bytes_total\{zone="(same|other)"\} (\S+)$`)

// zoneBytes returns what all nodes have sent to consumers with a rack, by the label "zone".
func (r *release) zoneBytes() map[string]float64 {
	r.t.Helper()
	sums := map[string]float64{}
	for _, ip := range r.ofPods(".status.podIP") {
		for _, m := range rackBytes.FindAllStringSubmatch(r.must(scrape(r.t, ip)), -1) {
			n, err := strconv.ParseFloat(m[2], 64)
			r.must("", err)
			sums[m[1]] += n
		}
	}
	return sums
}

func scrape(t *testing.T, ip string) (string, error) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+net.JoinHostPort(ip, "3000")+"/metrics", nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+metricsToken)
	resp, err := (&http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req) // without a proxy
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("the metrics of %s: %s", ip, resp.Status)
	}
	return string(body), err
}

// awaitReadsInZone waits until the Kafka consumers read new records without any of them leaving their zone.
func (l *load) awaitReadsInZone() {
	l.t.Helper()
	began := time.Now()
	await(l.t, "the consumers to read in their zone", func() error {
		before := l.zoneBytes()
		l.awaitCaughtUp()
		l.awaitCaughtUp()
		after := l.zoneBytes()
		if after["same"] == before["same"] || after["other"] != before["other"] {
			return fmt.Errorf("the bytes by zone went from %v to %v", before, after)
		}
		return nil
	})
	l.t.Logf("after %v all reads are in %s; bytes by zone: %v", time.Since(began).Round(time.Second), l.clientRack, l.zoneBytes())
}

func TestFollowerFetchSurvivesARollout(t *testing.T) {
	t.Run("zones of machines", func(t *testing.T) {
		r := newReleaseWithMachineZones(t)
		r.install(followerFetch, "zoneFromMachine=true")
		r.rollOutInZone(r.zoneOfMachine(r.ofPods(".spec.nodeName")[0]))
	})
	t.Run("a zone for each pod", func(t *testing.T) {
		t.Parallel()
		r := newRelease(t)
		r.install(followerFetch, "settings.node.zone=zone-$(POD_INDEX)")
		r.rollOutInZone("zone-0")
	})
}

// rollOutInZone restarts all pods while the Kafka consumers have a rack.
func (r *release) rollOutInZone(rack string) {
	r.t.Helper()
	r.clientRack = rack
	l := startLoad(r)
	l.awaitReadsInZone()
	for round := range *rounds {
		l.measure(fmt.Sprint("rollout ", round+1), func() {
			r.kubectl("rollout", "restart", "statefulset/whippet")
			r.awaitReady()
		})
		l.awaitReadsInZone()
	}
	l.verify()
}
