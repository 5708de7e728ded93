package bench

import (
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
)

func TestRunRefusesATargetWithoutCompression(t *testing.T) {
	p := plan(Produce)
	p.Compression, p.Duration = client.Zstd, Seconds(time.Second)
	if _, err := Run(t.Context(), p, floorTarget(t), nil); !errors.Is(err, errNoCompression) {
		t.Error(err)
	}
}
