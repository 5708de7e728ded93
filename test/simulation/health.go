package simulation

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/wire"
)

// finding is one case in the output of `cluster health`.
type finding struct {
	wire.Affected

	kind    diagnosis.Kind
	failure bool
}

func (f finding) String() string { return strings.TrimSpace(f.Text + " " + f.NextStep) }

func (f finding) isAbout(topic string, partition uint32) bool {
	named, found := f.partition()
	return found && named == wire.NamedPartition{Topic: topic, Partition: partition}
}

// partition returns the partition or coordinator that the finding names.
func (f finding) partition() (_ wire.NamedPartition, found bool) {
	if f.Partition == nil {
		return wire.NamedPartition{}, false
	}
	named := wire.NamedPartition{Topic: f.Topic, Partition: *f.Partition}
	if strings.HasPrefix(f.Text, wire.CoordinatorTopic+"/") { // it is no topic
		named.Topic = wire.CoordinatorTopic
	}
	return named, true
}

// healthReport is what a person learns from one node.
type healthReport struct {
	node     string
	answered bool
	findings []finding
	// unlisted has the offline partitions, if the diagnosis only counts some of them.
	unlisted []wire.NamedPartition
	// probeFails is set if the node has not answered, and one of its probes fails too.
	probeFails bool
}

func (r healthReport) String() string {
	if !r.answered {
		return fmt.Sprintf("%s does not answer (a probe fails: %t)", r.node, r.probeFails)
	}
	return fmt.Sprintf("%s reports %q", r.node, r.findings)
}

func (r healthReport) has(kind diagnosis.Kind) bool {
	return slices.ContainsFunc(r.findings, func(f finding) bool { return f.kind == kind })
}

func (r healthReport) knowsController() bool { return r.answered && !r.has(diagnosis.NoController) }

// askAllNodes returns a report for each member.
func (w *world) askAllNodes() []healthReport {
	return task.Map(w.members(), func(n *node) healthReport {
		r := w.askNode(n)
		r.probeFails = !r.answered && w.probeFails(n)
		return r
	})
}

// health returns the report of the first node that knows a controller. Without one, the report is empty.
func (w *world) health() healthReport {
	for _, n := range w.members() {
		r := w.askNode(n)
		if r.knowsController() {
			return r
		}
	}
	return healthReport{}
}

// askNode sends the request with which `cluster health` works without a quorum.
func (w *world) askNode(n *node) healthReport {
	c := w.newClientWith(nil, client.WithAddresses(address(n.host, clientPort)))
	defer w.closeClient(c)
	r := healthReport{node: n.name}
	info, err := c.ProbeHealth(w.ctx)
	if err != nil {
		w.debug("operator", "check the health of %s: %v", n.name, err)
		return r
	}
	w.checkVerdict(info)
	r.answered = true
	for _, d := range info.Health.Diagnosis {
		kind := diagnosis.Kind(d.Kind)
		for _, a := range d.Affected {
			r.findings = append(r.findings, finding{a, kind, d.Failure})
		}
		if kind == diagnosis.PartitionOffline && int(d.Count) > len(d.Affected) {
			r.unlisted = info.Health.Offline
		}
	}
	return r
}

// probeFails reports whether the liveness or the readiness probe of a node fails, which it also does without an answer.
func (w *world) probeFails(n *node) bool {
	dial := func(ctx context.Context, _, to string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, patience) // net/http continues a dial after its request has ended
		defer cancel()
		return w.dialer(clientHost)(ctx, to)
	}
	prober := &http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	for _, path := range []string{"/healthz", "/readyz"} {
		response, err := prober.Get("http://" + address(n.host, httpPort) + path)
		if err != nil {
			return true
		}
		_ = response.Body.Close() // only the status matters
		if response.StatusCode != http.StatusOK {
			return true
		}
	}
	return false
}
