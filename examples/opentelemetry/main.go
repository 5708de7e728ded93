// Opentelemetry traces an order from producer to consumer by propagating the trace context in the message headers.
// Client hooks record metrics. Traces and metrics are printed to standard output; use the OTLP exporters to send them to a collector.
// This is a separate module, so that the client does not depend on OpenTelemetry.
//
//	cd examples/opentelemetry && WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run .
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/stdout/stdoutmetric"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/propagation"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// headers carries the trace context in the user headers of a message.
type headers wire.Headers

func (h *headers) Get(key string) string {
	v, _ := wire.Headers(*h).Get(key)
	text, err := v.AsString()
	if err != nil {
		return ""
	}
	return text
}

func (h *headers) Set(key, value string) {
	*h = append(*h, wire.Header(key, wire.StringValue(value)))
}

func (h *headers) Keys() (keys []string) {
	for _, kv := range *h {
		if key, err := kv.Key.AsString(); err == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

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
	tracer, format := traces.Tracer("shop"), propagation.TraceContext{}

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

	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"), client.WithHooks(sends{seconds}))
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "traced-orders", client.TopicConfig{Partitions: 1}); err != nil {
		return err
	}

	sending, span := tracer.Start(ctx, "send order", trace.WithSpanKind(trace.SpanKindProducer))
	var carried headers
	format.Inject(sending, &carried)
	_, err = c.Producer("shop", "traced-orders").Send(sending, client.Message{Payload: []byte("a book"), Headers: wire.Headers(carried)})
	span.End()
	if err != nil {
		return err
	}

	billing := c.Consumer("shop", "traced-orders", "billing")
	for order, err := range billing.Messages(ctx) {
		if err != nil {
			return err
		}
		received, err := order.Headers()
		if err != nil {
			return err
		}
		_, span := tracer.Start(format.Extract(ctx, (*headers)(&received)), "bill order", trace.WithSpanKind(trace.SpanKindConsumer))
		fmt.Printf("billing %s\n", order.Payload)
		span.End()
		return billing.Commit(ctx, order) // without this, the message at which the loop exits is redelivered
	}
	return nil
}
