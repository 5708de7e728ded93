// Package redrive sends dead letters back to the topics that they came from. The CLI and the HTTP API share it: each supplies a [Cluster]
// that acts with its user's permissions, so this package makes no access decision.
//
// Offsets are committed only after the sends are acknowledged, so a failure loses no record, but can duplicate up to [MaxBatch].
package redrive
