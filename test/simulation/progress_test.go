package simulation

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/test/simulation/model"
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

func TestBackupMayBeIncompleteOnlyWithoutAnIntactCopy(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		w := newWorld(Plan{Cluster: Cluster{Nodes: 3}, Topics: []Topic{{Partitions: 1}}}, &recorder{coverage: Coverage{}})
		defer w.cancel()
		w.history.Recovered(map[string]int{w.topics[0].name: 3})
		for node, want := range []bool{false, true} {
			w.history.TryDamage(fmt.Sprint("n", node+1), model.Corrupt, w.topics[0].partition(0))
			if got := w.mayHaveCorruptTopic(); got != want {
				t.Errorf("with %d of 3 copies corrupt: %t", node+1, got)
			}
		}
	})
}
