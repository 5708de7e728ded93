// Package cluster tests membership, moves of replicas and failover on whole nodes.
package cluster

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
