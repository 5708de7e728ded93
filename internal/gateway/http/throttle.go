package http

import (
	"errors"
	"io"
	"math"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/broker"
)

// byteQuotas has the routes that carry messages. Their bodies are charged as they are, in JSON.
var byteQuotas = map[string]quota.Key{
	"POST " + ofTopic + "/messages":          quota.ProducerByteRate,
	"POST " + ofTopic + "/records":           quota.ProducerByteRate,
	"POST /transactions":                     quota.ProducerByteRate,
	"GET " + ofTopic + "/messages":           quota.ConsumerByteRate,
	"GET " + ofTopic + "/messages/deferred":  quota.ConsumerByteRate,
	"POST " + ofTopic + "/messages/deferred": quota.ConsumerByteRate,
	"GET " + ofTopic + "/messages/search":    quota.ConsumerByteRate,
	"POST " + ofQueue + "/receive":           quota.ConsumerByteRate,
}

// admitAddress applies the quotas of the address at a connection's first request that is not a probe. Probes are never refused, so this
// cannot happen at accept.
func (c *client) admitAddress() error {
	c.admission.Do(func() { c.refused = c.broker.AdmitAddress() })
	return c.refused
}

// awaitQuotas waits until an authenticated request may pass. Its body is not read until then, so it takes no memory.
func (c *call) awaitQuotas(pattern string) error {
	conn, ctx := c.client.broker, c.r.Context()
	if err := conn.AdmitUser(c.who); err != nil {
		return err
	}
	buckets := conn.Quotas(c.who.User)
	if buckets == nil {
		return nil
	}
	if err := conn.AwaitQuota(ctx, buckets, quota.RequestPercentage, 1); err != nil {
		return err
	}
	key, carriesMessages := byteQuotas[pattern]
	size := 0
	switch {
	case !carriesMessages:
		return nil
	case key == quota.ConsumerByteRate: // whatever its body, which a poll may ignore
		c.consumerQuota = buckets
	case c.r.ContentLength > int64(c.g.cfg.MaxRequestSize): // which is refused
		return nil
	case c.r.ContentLength < 0:
		c.producerQuota = buckets
	default:
		size = int(c.r.ContentLength)
	}
	return conn.AwaitQuota(ctx, buckets, key, size)
}

// quotaProblem returns the answer to a [*broker.QuotaError], and sets its headers. Any other error is returned as it is.
func (c *call) quotaProblem(err error) error {
	exceeded, ok := errors.AsType[*broker.QuotaError](err)
	if !ok {
		return err
	}
	// A client that is still sending would see a broken connection, and so an unknown outcome.
	_, _ = io.CopyN(io.Discard, c.r.Body, int64(c.g.cfg.MaxRequestSize))
	if exceeded.OfConnection() {
		c.w.Header().Set("Connection", "close")
	}
	c.w.Header().Set("Retry-After", strconv.Itoa(max(1, int(math.Ceil(exceeded.RetryAfter.Seconds())))))
	return &problem{http.StatusTooManyRequests, "quota_exceeded", exceeded.Error()}
}

// quotas adds the metric of throttling.
func (s series) quotas(b *broker.Broker) {
	for k := range quota.ConnectionsMax {
		desc, values := describe("whippet_quota_throttled_seconds_total",
			"Time for which a quota has held clients of this node back, summed over their connections.", []string{"quota", k.String()})
		s <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, b.Throttled(k).Seconds(), values...)
	}
}
