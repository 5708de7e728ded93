// Package services tests mirrors, queues, transactions and the schema registry on whole nodes.
package services

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
