package simulation

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestProbeMustRecoverInEveryPartition(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		w := newWorld(Plan{Topics: []Topic{{Partitions: 2}}}, &recorder{coverage: Coverage{}})
		defer w.cancel()
		a := &actor{world: w, row: &probes, topic: w.topics[0], helpers: new(sync.WaitGroup)}
		w.progress[a] = 0
		time.Sleep(time.Second)
		recovered := w.now()
		a.succeeded()
		for _, p := range w.partitions() {
			for _, kind := range []serviceKind{acknowledgement, delivery} {
				if why, want := w.stuckClient(recovered), p.String()+" has not "+string(kind); !strings.HasPrefix(why, want) {
					t.Errorf("got %q, want %q", why, want)
				}
				a.wasServed(p, kind)
			}
		}
		if why := w.stuckClient(recovered); why != "" {
			t.Error(why)
		}
	})
}
