// Package admin implements the commands of operators. Each feature has its handlers, and a register method with their rows for the
// command table of package broker: see [broker.Command].
//
// The binary protocol and the HTTP API reach a handler through that table. Kafka's admin API has other requests, so its gateway calls the
// exported operations of [Service], as the handlers do.
//
// # Invariants
//
//   - A handler knows its client only as a [broker.Access], and may block without delaying the client's other requests.
//   - An operation that takes an Access writes its own audit event. It authorizes the user too, unless its comment says who does.
//   - An error whose reason is meant for the user is a [*wire.Refusal].
package admin
