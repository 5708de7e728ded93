// Prometheus uses client hooks to export producer and consumer metrics at http://127.0.0.1:2112/metrics.
// This is a separate module, so that the client does not depend on the Prometheus library.
//
//	cd examples/prometheus && WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run .
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/whippetmq/whippet/client"
)

// metrics implements client.HookSend, client.HookPoll and client.HookLinkClose.
type metrics struct {
	sent, polled *prometheus.CounterVec
	sendSeconds  prometheus.Histogram
	lost         prometheus.Counter
}

func newMetrics(r prometheus.Registerer) *metrics {
	with := promauto.With(r)
	return &metrics{
		sent: with.NewCounterVec(prometheus.CounterOpts{
			Name: "shop_sent_messages_total", Help: "Messages sent, by outcome.",
		}, []string{"outcome"}),
		polled: with.NewCounterVec(prometheus.CounterOpts{
			Name: "shop_polled_messages_total", Help: "Messages read.",
		}, []string{"outcome"}),
		sendSeconds: with.NewHistogram(prometheus.HistogramOpts{
			Name: "shop_send_seconds", Help: "Time until a batch was acknowledged.", Buckets: prometheus.ExponentialBuckets(0.0001, 4, 10),
		}),
		lost: with.NewCounter(prometheus.CounterOpts{Name: "shop_lost_connections_total", Help: "Closed connections."}),
	}
}

func (m *metrics) OnSend(outcome, _ string, messages, _ int, took time.Duration) {
	m.sent.WithLabelValues(outcome).Add(float64(messages))
	m.sendSeconds.Observe(took.Seconds())
}

func (m *metrics) OnPoll(messages, _ int, _ time.Duration, err error) {
	outcome := "ok"
	if err != nil {
		outcome = "error"
	}
	m.polled.WithLabelValues(outcome).Add(float64(messages))
}

func (m *metrics) OnLinkClose(string, string, error) { m.lost.Inc() }

func main() {
	listen := flag.String("listen", "127.0.0.1:2112", "address of /metrics")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *listen); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, listen string) error {
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"), client.WithHooks(newMetrics(prometheus.DefaultRegisterer)))
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "visits", client.TopicConfig{Partitions: 1}); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.Handler())
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	fmt.Printf("metrics at http://%s/metrics\n", listener.Addr())

	visits := c.Producer("shop", "visits")
	for tick := time.NewTicker(100 * time.Millisecond); ; {
		select {
		case <-ctx.Done():
			_ = server.Close()
			if err := <-served; !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			return nil
		case <-tick.C:
			if _, err := visits.Send(ctx, client.Message{Payload: []byte("a visit")}); err != nil && ctx.Err() == nil {
				log.Print(err)
			}
		}
	}
}
