package client

import "time"

// Defaults of a [Producer].
const (
	DefaultBatchMessages    = 1000
	DefaultBatchBytes       = 1 << 20
	DefaultMaxBufferedBytes = 64 << 20
)

// ProducerOption configures a [Producer].
type ProducerOption func(*producerConfig)

type producerConfig struct {
	linger            time.Duration
	batchMessages     int
	batchBytes        int
	maxInFlight       int
	maxBufferedBytes  int
	partitioner       Partitioner
	deliveryTimeout   time.Duration
	continueOnUnknown bool
	storeKeys         bool
}

// WithLinger has a batch wait so long for more messages. Without it a batch leaves at
// once while there is room in flight, and fills up meanwhile when there is none, so
// batches grow with the load by themselves.
func WithLinger(d time.Duration) ProducerOption { return func(o *producerConfig) { o.linger = d } }

// WithBatchMessages closes a batch at so many messages.
func WithBatchMessages(n int) ProducerOption {
	return func(o *producerConfig) { o.batchMessages = n }
}

// WithBatchBytes closes a batch at so many bytes; the largest frame that the server
// takes closes it, too.
func WithBatchBytes(n int) ProducerOption { return func(o *producerConfig) { o.batchBytes = n } }

// WithMaxInFlight sets how many batches per partition may be unanswered, at most 16.
// Default: Options.InFlight. Servers without the send barrier get one.
func WithMaxInFlight(n int) ProducerOption { return func(o *producerConfig) { o.maxInFlight = n } }

// WithMaxBufferedBytes bounds what the producer holds, sent and unsent. At the bound
// Send and Enqueue wait, and nothing waits for WithLinger.
func WithMaxBufferedBytes(n int) ProducerOption {
	return func(o *producerConfig) { o.maxBufferedBytes = n }
}

// WithPartitioner chooses partitions. Default: [KeyPartitioner].
func WithPartitioner(p Partitioner) ProducerOption {
	return func(o *producerConfig) { o.partitioner = p }
}

// WithDeliveryTimeout bounds the time from closing a batch to its outcome. Default:
// Options.RequestTimeout.
func WithDeliveryTimeout(d time.Duration) ProducerOption {
	return func(o *producerConfig) { o.deliveryTimeout = d }
}

// ContinueOnUnknown goes on with the next write after one whose outcome stayed
// unknown, and nobody finds out any more. Without it the partition stops until
// [Producer.Resolve] or [Producer.Abandon]: nothing is sent behind a write that may or
// may not be there, which exact order and exactly-once need, and what waits meanwhile
// fails at its own deadline with ErrBlocked.
func ContinueOnUnknown() ProducerOption {
	return func(o *producerConfig) { o.continueOnUnknown = true }
}
