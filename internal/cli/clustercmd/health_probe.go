package clustercmd

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// healthProbeDelay is how long a login may take before the health is requested without one. An election is shorter.
const healthProbeDelay = 3 * time.Second

// clusterHealth returns the health also if the cluster has no quorum, which a login needs.
func clusterHealth(inv *core.Invocation) (*wire.ClusterInfo, error) {
	ctx := inv.Ctx
	login, endLogin := context.WithCancel(ctx)
	var (
		probed *wire.ClusterInfo
		probe  sync.WaitGroup
	)
	inv.Ctx = login
	conn, err := inv.Connect(func(*client.Options) {
		plan := inv.Plan
		probe.Go(func() {
			if probed = probeHealth(login, plan); probed != nil {
				endLogin()
			}
		})
	})
	inv.Ctx = ctx
	endLogin()
	if probe.Wait(); probed != nil {
		return probed, nil
	} else if err != nil {
		return nil, err
	}
	info, err := conn.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
	if err == nil && info.Health == nil {
		err = wire.ErrFeatureUnavailable
	}
	if err != nil {
		return nil, core.Failed(core.NeedsKafkaNames(err), "check the cluster's health")
	}
	return info, nil
}

// probeHealth returns nil if it fails. The login's error is reported then.
func probeHealth(ctx context.Context, plan connect.Plan) *wire.ClusterInfo {
	if !clock.Sleep(ctx, min(healthProbeDelay, plan.Options.RequestTimeout/4)) {
		return nil
	}
	c, err := client.New(plan.AdaptToPort(ctx))
	if err != nil {
		return nil
	}
	defer func() { _ = c.Close() }() // it has no session
	if info, err := c.ProbeHealth(ctx); err == nil && info.Health != nil {
		return info
	}
	return nil
}
