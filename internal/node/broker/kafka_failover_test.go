package broker

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestAwaitElection(t *testing.T) {
	t.Parallel()
	const none, dead, live = 0, 1, 2
	for name, c := range map[string]struct {
		leaders  []uint64 // what successive lookups return; the last one stays
		lost     bool     // the quorum
		resolved bool
	}{
		"connected leader":      {[]uint64{live}, false, true},
		"no quorum":             {[]uint64{none}, true, true},
		"quorum lost meanwhile": {[]uint64{dead, none}, true, true},
		"first election":        {[]uint64{none, none, live}, false, true},
		"election":              {[]uint64{dead, dead, none, live}, false, true},
		"election never ends":   {[]uint64{dead, none}, false, false},
		"only our link failed":  {[]uint64{dead}, false, false},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			lookups := 0
			resolved := awaitElection(ctx, func() uint64 {
				lookups++
				return c.leaders[min(lookups, len(c.leaders))-1]
			}, func(node uint64) bool { return node == live }, func() bool { return c.lost })
			if resolved != c.resolved || resolved && lookups != len(c.leaders) {
				t.Errorf("%s: resolved = %v after %d lookups", name, resolved, lookups)
			}
		})
	}
}
