package cli

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/wire"
)

// healthProbeDelay is how long a login may take before the health is requested without one. An election is shorter.
const healthProbeDelay = 3 * time.Second

// clusterHealth returns the health also if the cluster has no quorum, which a login needs.
func (inv *invocation) clusterHealth() (*wire.ClusterInfo, error) {
	ctx := inv.ctx
	login, endLogin := context.WithCancel(ctx)
	var (
		probed *wire.ClusterInfo
		probe  sync.WaitGroup
	)
	inv.ctx = login
	conn, err := inv.connect(func(*client.Options) {
		plan := inv.plan
		probe.Go(func() {
			if probed = probeHealth(login, plan); probed != nil {
				endLogin()
			}
		})
	})
	inv.ctx = ctx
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
		return nil, failed(needsKafkaNames(err), "check the cluster's health")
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
