// Package apply plans "whippet apply". [Parse] reads a file of streams, topics, queues, users, ACLs and quotas, and [NewPlan] compares it
// with the [State] of a cluster. The package does no I/O: the CLI reads the state, and executes the steps.
//
// Invariants:
//   - No step deletes a stream, topic, queue or user, resets a config, or changes an existing user.
//   - Every step sets an absolute value or creates an object, so concurrent and repeated runs end in the same state. That is why a
//     different number of partitions is a conflict: the request that adds partitions is relative.
//   - After the steps of a plan have been executed, the next plan has none.
package apply
