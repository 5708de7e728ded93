// Package transaction connects the coordinator of a transaction with its participants, across nodes. The README of package coordinator
// describes the protocol.
//
// A participant accepts writes only with a grant (grants.go). Kafka's producers write for themselves. A [Transactor] sends a whole
// transaction in one request, and this node begins, writes and ends it (transactor.go, write.go).
//
// The coordinator's node retries the marker of a decision until every participant has applied it (markers.go). An unavailable participant
// delays no other (marker_backlog.go). If log entries were lost, a participant ends the transactions that stay open itself (outcomes.go).
package transaction
