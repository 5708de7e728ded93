// Package lease decides when a leased session expires. It is a pure state machine without a clock, locks or I/O.
//
// Every node collects the sessions that it hears from in a [Reporter], and sends them to the metadata leader once per tick. The leader
// keeps a [Table], and proposes the expiry of the sessions that no node has reported for a whole lease.
//
// # Invariants
//
//   - Only the expiry is replicated. Renewals cost no log entry.
//   - A new leader grants every session a full lease, because it does not know what its predecessor has heard.
//   - Time is counted in the leader's ticks, so a leader that was suspended expires nothing when it resumes.
//   - The table holds only sessions that are in the metadata, and reports and log entries have a maximum size.
package lease
