// Package storage tests full and failing disks, corruption, recovery, compaction and tiering on whole nodes.
package storage

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
