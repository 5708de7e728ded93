// Package advice causes problems on whole nodes. It tests what health and the alerts report, and that their advice ends each problem.
package advice

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
