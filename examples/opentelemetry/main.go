// Opentelemetry follows an order in one trace from a Kafka producer to a Go worker, and on to the invoice that the worker sends. The hooks
// in tracing.go do the client's part, and another hook records a metric. Both are printed to standard output; use the OTLP exporters to
// send them to a collector. KAFKA_BROKERS is the address of the Kafka listener, by default 127.0.0.1:9092.
// This is a separate module, so that the client does not depend on OpenTelemetry.
//
//	cd examples/opentelemetry && WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run .
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/stdout/stdoutmetric"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	"go.opentelemetry.io/otel/metric"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/whippetmq/whippet/client"
)

// sends implements client.HookSend.
type sends struct{ seconds metric.Float64Histogram }

func (s sends) OnSend(outcome, _ string, _, _ int, took time.Duration) {
	s.seconds.Record(context.Background(), took.Seconds(), metric.WithAttributes(attribute.String("outcome", outcome)))
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) (err error) {
	spans, err := stdouttrace.New()
	if err != nil {
		return err
	}
	traces := sdktrace.NewTracerProvider(sdktrace.WithBatcher(spans))
	defer func() { err = errors.Join(err, traces.Shutdown(ctx)) }()
	tracer := traces.Tracer("shop")

	figures, err := stdoutmetric.New()
	if err != nil {
		return err
	}
	metrics := sdkmetric.NewMeterProvider(sdkmetric.WithReader(sdkmetric.NewPeriodicReader(figures)))
	defer func() { err = errors.Join(err, metrics.Shutdown(ctx)) }()
	seconds, err := metrics.Meter("shop").Float64Histogram("shop.send.duration", metric.WithUnit("s"))
	if err != nil {
		return err
	}

	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"), client.WithHooks(tracing{tracer}, sends{seconds}))
	if err != nil {
		return err
	}
	defer c.Close()
	for _, topic := range []string{"traced-orders", "traced-invoices"} {
		if _, err := c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{Partitions: 1}); err != nil {
			return err
		}
	}
	if err := placeOrder(ctx, tracer); err != nil {
		return err
	}

	working, stop := context.WithCancel(ctx)
	defer stop()
	invoices := c.Producer("shop", "traced-invoices")
	return c.Queue("shop", "traced-orders", "billing").Work(working, func(ctx context.Context, order client.Delivery) error {
		defer stop() // a real worker would continue
		_, err := invoices.Send(ctx, client.Message{Payload: fmt.Appendf(nil, "invoice for %s", order.Record().Value)})
		return err
	})
}

// placeOrder stands for another service, which uses a Kafka client.
func placeOrder(ctx context.Context, tracer trace.Tracer) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(cmp.Or(os.Getenv("KAFKA_BROKERS"), "127.0.0.1:9092")))
	if err != nil {
		return err
	}
	defer producer.Close()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	ctx, span := tracer.Start(ctx, "place order", trace.WithSpanKind(trace.SpanKindProducer))
	defer span.End()
	order := &kgo.Record{Topic: "shop.traced-orders", Key: []byte("customer-7"), Value: []byte("a book")}
	for name, value := range traceHeaders(ctx) {
		order.Headers = append(order.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return producer.ProduceSync(ctx, order).FirstErr()
}
