// Package access tests commands and their permissions, logins, ACLs, quotas and the audit log on whole nodes.
package access

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
