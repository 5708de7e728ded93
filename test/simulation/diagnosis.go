package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// diagnosisRow uses a dropped job, because the other warnings about clients take longer than a plan.
var diagnosisRow = row{name: "diagnose a dropped job", run: diagnoseDroppedJob}

// addDiagnosis has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addDiagnosis(p *Plan) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x64696167)); oneIn(rng, 6) {
		s := generateStep(rng, p, diagnosisRow, nil)
		s.Stays, s.PeersDown = false, 0
		p.Steps = append(p.Steps, s)
	}
}

// checkVerdict reports whether the cluster is healthy, on which the released fields and the diagnosis must agree.
func (w *world) checkVerdict(info *wire.ClusterInfo) (healthy bool) {
	healthy = apijson.ClusterHealthOf(info).Healthy
	if healthy == slices.ContainsFunc(info.Health.Diagnosis, func(d wire.Diagnosis) bool { return d.Failure }) {
		w.fail(model.Diagnosis, "healthy is %v, but the diagnosis is %+v", healthy, info.Health.Diagnosis)
	}
	for _, d := range info.Health.Diagnosis {
		if d.Kind == string(diagnosis.NodeCrashing) {
			w.checkCrashLoops(d.Affected)
		}
	}
	return healthy
}

// checkCrashLoops requires that the nodes which are reported as crashing have crashed three times.
func (w *world) checkCrashLoops(reported []wire.Affected) {
	crashes := map[string]int32{}
	w.mu.Lock()
	for _, n := range w.nodes { // a replacement may have the name of its predecessor
		crashes[n.name] += n.crashes.Load()
	}
	w.mu.Unlock()
	for _, a := range reported {
		if count, known := crashes[a.Node]; known && count < 3 {
			w.fail(model.Diagnosis, "%s has crashed %d times, but the diagnosis says: %s", a.Node, count, a.Text)
		}
	}
}

// reportsDrop is false if the request fails.
func (w *world) reportsDrop(ctx context.Context, c *client.Client, queue string) bool {
	info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
	if err != nil {
		return false
	}
	w.checkVerdict(info)
	return slices.ContainsFunc(info.Health.Diagnosis, func(d wire.Diagnosis) bool {
		return d.Kind == string(diagnosis.QueueDropping) &&
			slices.ContainsFunc(d.Affected, func(a wire.Affected) bool { return a.Queue == queue })
	})
}

// diagnoseDroppedJob takes effect if the operator sees the warning, which a failover may erase.
func diagnoseDroppedJob(s *step) (seen bool) {
	name := fmt.Sprint("diagnosed", s.Seed)
	defer func() {
		_ = s.operate("delete "+name, func(ctx context.Context, c *client.Client) error {
			return c.DeleteQueue(ctx, stream, s.topic.name, name)
		})
	}()
	if s.operate("drop a job of "+name, func(ctx context.Context, c *client.Client) error { return s.dropJob(ctx, c, name) }) != nil {
		return false
	}
	_ = s.operate("diagnose "+name, func(ctx context.Context, c *client.Client) error {
		seen = s.reportsDrop(ctx, c, name)
		monitor := &wire.Permissions{Global: wire.GlobalPermissions{ReadServers: true}}
		_, err := c.CreateUser(ctx, wire.CreateUser{Username: name, Password: name, Status: wire.UserActive, Permissions: monitor})
		if err == nil {
			err = c.Login(ctx, name, name)
		}
		if err == nil && s.reportsDrop(ctx, c, name) {
			s.fail(model.Diagnosis, "a user without permissions on topics sees the queue %s", name)
		}
		return err
	})
	return seen
}

func (s *step) dropJob(ctx context.Context, c *client.Client, name string) error {
	config := client.QueueConfig{Configs: map[string]string{wire.QueueHoldRetention: "false"}}
	if err := c.EnsureQueue(ctx, stream, s.topic.name, name, config); err != nil {
		return err
	}
	q := c.Queue(stream, s.topic.name, name)
	jobs, err := q.Receive(ctx, 1, time.Second)
	if len(jobs) == 0 {
		return cmp.Or(err, errors.New("there is no job"))
	}
	return q.Acknowledge(ctx, jobs[0].Reject(nil))
}
