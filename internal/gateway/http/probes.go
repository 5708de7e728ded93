package http

import (
	"encoding/json"
	"net/http"

	"github.com/whippetmq/whippet/internal/node/broker"
)

func isProbe(path string) bool { return path == "/healthz" || path == "/servingz" || path == "/readyz" }

// alive is the liveness probe.
func alive(c *call) error {
	if !c.g.cfg.Broker.Alive() {
		return &problem{http.StatusServiceUnavailable, "broken", "the metadata replica or the disk has failed: check the disk, and restart"}
	}
	if c.g.cfg.Broker.DiskStalled() {
		return &problem{http.StatusServiceUnavailable, "disk_stalled", "a flush to the data directory is stalled"}
	}
	write(c.w, http.StatusOK, "text/plain; charset=utf-8", []byte("ok"))
	return nil
}

// serving is the probe for load balancers. Single partitions do not affect it.
func serving(c *call) error {
	if condition := c.g.cfg.Broker.MetadataCondition(); condition != broker.Healthy {
		return &problem{http.StatusServiceUnavailable, "not_serving", "this node cannot serve clients: metadata " + string(condition)}
	}
	write(c.w, http.StatusOK, "text/plain; charset=utf-8", []byte("ok"))
	return nil
}

// ready is the probe for rolling restarts.
func ready(c *call) error {
	r := c.g.cfg.Broker.Readiness()
	if c.values.Get("exclude") == string(broker.Leaderless) {
		r.Ready = r.CaughtUp
	}
	status := http.StatusOK
	if !r.Ready {
		status = http.StatusServiceUnavailable
	}
	b, err := json.Marshal(viewReadiness(r))
	if err != nil {
		return err
	}
	return c.raw(status, b)
}
