// Package replay sends dead letters back to the topics that they came from. The CLI and the HTTP API share it: each supplies a [Cluster]
// that acts with its user's permissions, so this package makes no access decision.
//
// A record's offset is committed only after its send is acknowledged, so a failure can duplicate one record but loses none.
package replay
