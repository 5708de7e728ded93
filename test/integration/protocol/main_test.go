// Package protocol tests producing, fetching, consumer groups, sessions and transports on whole nodes.
package protocol

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
