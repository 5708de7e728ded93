package backup

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/wire"
)

func TestClusterOfAnUnsupportedVersionIsRefused(t *testing.T) {
	must(t, checkClusterVersion(transport.Oldest))
	err := checkClusterVersion(transport.Oldest - 1)
	wantError(t, err, "upgrade and start all nodes")
	if !errors.Is(err, wire.ErrFeatureUnavailable) {
		t.Error(err)
	}
}
