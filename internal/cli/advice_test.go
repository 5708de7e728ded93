package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/whippettest"
)

// adviceRig runs commands as root, and follows the next steps of "cluster health".
type adviceRig struct {
	applyRig

	cluster *whippettest.Cluster
	admin   *client.Client
}

func onAdviceRig(t *testing.T, nodes int, test func(*testing.T, adviceRig), options ...whippettest.Option) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		cluster := whippettest.StartCluster(t, nodes, options...)
		r := adviceRig{applyRig: applyRig{t: t, ctx: t.Context(), connect: cluster.ConnectionString(), dialer: cluster}, cluster: cluster}
		var err error
		r.admin, err = client.Connect(r.ctx, r.connect, client.WithDialer(cluster))
		r.check(err)
		defer r.admin.Close()
		test(t, r)
	})
}

func (r adviceRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// findings returns the cases of a kind.
func (r adviceRig) findings(kind string) []apijson.Affected {
	r.t.Helper()
	_, output := r.try("cluster health --json", "")
	var health apijson.ClusterHealth
	r.check(json.NewDecoder(strings.NewReader(output)).Decode(&health))
	for _, d := range health.Diagnosis {
		if d.Kind == kind {
			return d.Affected
		}
	}
	return nil
}

// await polls a condition for up to ten minutes of virtual time.
func (r adviceRig) await(what string, done func() bool) {
	r.t.Helper()
	deadline := time.Now().Add(10 * time.Minute)
	for !done() {
		if time.Now().After(deadline) {
			r.t.Fatalf("timed out waiting for %s:\n%s", what, r.must("cluster health"))
		}
		time.Sleep(10 * time.Second)
	}
}

// awaitFinding returns the only case of a kind, once it has a text.
func (r adviceRig) awaitFinding(kind, text string) (found apijson.Affected) {
	r.t.Helper()
	r.await(kind+" with "+text, func() bool {
		cases := r.findings(kind)
		if len(cases) == 1 {
			found = cases[0]
		}
		return strings.Contains(found.Text, text)
	})
	return found
}

var printedCommand = regexp.MustCompile("`whippet ([^`]*)`")

// commandsOf returns the commands of a next step, as they are printed.
func (r adviceRig) commandsOf(found apijson.Affected) (lines []string) {
	r.t.Helper()
	for _, match := range printedCommand.FindAllStringSubmatch(found.NextStep, -1) {
		lines = append(lines, match[1])
	}
	if len(lines) == 0 {
		r.t.Fatalf("no command in %+v", found)
	}
	return lines
}

// nextJob receives a job, and returns it with the queue.
func (r adviceRig) nextJob(topic, queue string) (client.Delivery, *client.Queue) {
	r.t.Helper()
	q := r.admin.Queue("kafka", topic, queue)
	jobs, err := q.Receive(r.ctx, 1, 20*time.Second)
	r.check(err)
	if len(jobs) != 1 {
		r.t.Fatalf("got %d jobs", len(jobs))
	}
	return jobs[0], q
}

func (r adviceRig) rejectJob(topic, queue string) {
	r.t.Helper()
	job, q := r.nextJob(topic, queue)
	r.check(q.Acknowledge(r.ctx, job.Reject(nil)))
}
