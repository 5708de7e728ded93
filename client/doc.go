// Package client is the Go SDK of Whippet.
//
//	c, err := client.Connect(ctx, "iggy://iggy:iggy@127.0.0.1:8090")
//	if err != nil { … }
//	defer c.Close()
//	producer := c.Producer("shop", "orders") // all goroutines can share it
//	_, err = producer.Send(ctx, client.Message{Payload: []byte("hello")})
//	for message, err := range c.Consumer("shop", "orders", "billing").Messages(ctx) { … }
//
// It also works with Apache Iggy 0.9 (protocol 0.11.0), because it uses Whippet's extensions only if the server advertises them.
//
// The examples are complete programs for common tasks. Streams, topics, groups and users are identified by name; use [ID] for a numeric ID.
// Match errors with errors.Is: by category ([ErrNotFound], [ErrAlreadyExists], [ErrUnauthorized], [ErrUnavailable]), by the outcome of a
// write ([ErrNotAdmitted], [ErrOutcomeUnknown]), or by the server's code ([wire.ErrorCode]).
//
// # Tasks
//
//   - Connect: [Connect], once per process, and once more for each further member of the same group. Rotate a token with
//     [WithCredentialsFunc] or [Client.LoginWithToken].
//   - Create topics and queues at startup: [Client.EnsureTopic], [Client.EnsureQueue].
//   - Send: [Producer.Send], or [Producer.Enqueue] and [Producer.Flush] for throughput.
//   - Read in order: [Consumer.Messages], with [InGroup] to share the partitions. [FromEnd], [FromTime] and [Consumer.Seek] choose where.
//   - Run jobs: [Queue.Work], whose handler can return [RetryAfter], [Snooze] or [Reject].
//   - Process exactly once: [Transactor.Do].
//   - Exchange records with Kafka's clients: [Received.Record], [Received.Header], [Record.Message], [Murmur2Partitioner].
//   - Observe: [WithLogger], [WithHooks]; for tracing, [HookMessageSend] and [HookMessageDelivery].
//
// Most other methods of [Client] administer a cluster, and applications do not need them.
//
// # Parts
//
//   - [Client]: one session with one server, and a method for each command. In a cluster, the sends, polls and offset commits of a
//     partition go to its primary (Kafka's leader) over separate connections, called data links, and the session does not move.
//     [Client.Warm] finds the primaries and connects before the first send.
//   - [Producer]: batches messages by partition and keeps several batches in flight. Within a partition, messages are appended in the order
//     of the calls.
//   - [Consumer]: an iterator over the messages of one or more partitions, standalone or in a consumer group. It commits offsets under its
//     name.
//   - [Queue]: shares a topic's messages among any number of workers, with an acknowledgement, retries and a dead letter per message.
//   - [Transactor]: commits sends and consumer offsets atomically, for exactly-once processing.
//   - [WithCompression]: batches are sent, stored and replicated compressed.
//   - [Hook]: small optional interfaces for metrics and tracing.
//
// # Invariants
//
//   - A partition's failover never moves the session, and no partition blocks another, wherever their primaries are.
//   - A client ID is used by one connection at a time.
//   - A session keeps its client ID. A reconnect to a Whippet server registers the same client ID, and request IDs never restart, so a
//     send or commit whose reply was lost can be retried without creating a duplicate.
//   - A write of unknown outcome is retried only with its original client ID and request ID. If that is impossible, the caller gets
//     [ErrOutcomeUnknown]; the client never guesses.
//   - After an outage, producers, consumers and workers continue by themselves. The one exception is [ErrBlocked].
//   - A command whose second execution could do harm, such as a purge, a deletion or a change of settings, runs at most once. If its
//     reply is lost, the caller gets [ErrOutcomeUnknown], and should read the current state before it repeats the command.
//   - A request that was never admitted is retried, which cannot create a duplicate.
//   - Writes to one partition are applied in the order of the calls, even if some of them were rejected and retried.
//   - A poll with auto-commit is never retried once it has been sent.
//   - Every operation ends by its deadline, with a result, a typed error,
//     [ErrNotAdmitted] or [ErrOutcomeUnknown].
//   - Every queue is bounded; when it is full, the caller waits or its context ends the call.
//
// DESIGN.md describes the implementation.
package client
