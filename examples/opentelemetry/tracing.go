package main

import (
	"context"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/whippetmq/whippet/client"
)

// tracing gives each send and each delivery a span, and links them through the message's headers.
type tracing struct{ tracer trace.Tracer }

var (
	_ client.HookMessageSend     = tracing{}
	_ client.HookMessageDelivery = tracing{}
)

var propagator propagation.TraceContext

func (t tracing) OnMessageSend(ctx context.Context, stream, topic string, m *client.Message) func(client.Confirmation, error) {
	ctx, span := t.tracer.Start(ctx, "send "+stream+"."+topic, trace.WithSpanKind(trace.SpanKindProducer))
	for name, value := range traceHeaders(ctx) {
		if err := m.SetHeader(name, value); err != nil {
			span.RecordError(err) // a tracestate above 255 bytes is left out, and the send continues
		}
	}
	return func(_ client.Confirmation, err error) { endSpan(span, err) }
}

func (t tracing) OnMessageDelivery(ctx context.Context, stream, topic string, m client.Received) (context.Context, func(error)) {
	headers := propagation.MapCarrier{}
	for _, name := range propagator.Fields() {
		if value, ok := m.Header(name); ok {
			headers[name] = string(value)
		}
	}
	ctx, span := t.tracer.Start(propagator.Extract(ctx, headers), "process "+stream+"."+topic, trace.WithSpanKind(trace.SpanKindConsumer))
	return ctx, func(err error) { endSpan(span, err) }
}

func traceHeaders(ctx context.Context) map[string]string {
	headers := propagation.MapCarrier{}
	propagator.Inject(ctx, headers)
	return headers
}

func endSpan(span trace.Span, err error) {
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
	}
	span.End()
}
