package simulation

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestRunThatWaitsForTheCPUIsNotStuck(t *testing.T) {
	for percent, ends := range map[time.Duration]bool{3: true, 100: false} {
		virtualtime.Test(t, func(t *testing.T) {
			start, ended := time.Now(), make(chan struct{})
			defer time.AfterFunc(40*time.Second, func() { close(ended) }).Stop()
			if got := awaitEnd(ended, new(recorder), func() time.Duration { return time.Since(start) * percent / 100 }); got != ends {
				t.Errorf("with %d %% of a core, the run ended: %t", percent, got)
			}
		})
	}
}
