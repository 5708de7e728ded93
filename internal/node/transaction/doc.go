// Package transaction connects the coordinator of a transaction with its participants, across nodes. The rules are in the state machines
// of packages coordinator and partition.
//
//  1. The coordinator logs a participant, and only then gives a grant with the transaction's number (grants.go).
//  2. A participant accepts writes only with a grant. Kafka's producers write for themselves. A [Transactor] sends a whole transaction in
//     one request, and this node begins, writes and ends it (transactor.go, write.go).
//  3. The coordinator logs the decision, and its node retries a marker until every participant has applied it (markers.go). A new leader
//     starts over, and a late marker does nothing. An unavailable participant delays no other (marker_backlog.go).
//  4. If log entries were lost, a participant asks about the transactions that stay open, and ends them itself (outcomes.go).
package transaction
