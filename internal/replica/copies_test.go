package replica

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/replica/recovery"
)

func TestConfirmedCopySurvivesAPowerFailure(t *testing.T) {
	for seed := uint64(1); seed <= 6; seed++ {
		runInVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			d := newDoubtCluster(t, 2, nil)
			f := &filler{t: t, c: d.cluster}
			holder := d.leader()
			asker := d.others(holder)[0]
			f.send(50, 200)
			d.waitEqual(upTo(f.next))
			last := holder.g.Log().LastIndex()
			if found := asker.g.files.findCopies(last, recovery.CompleteCopy); found != recovery.CompleteCopy {
				t.Fatalf("copies: %v", found)
			}
			d.powerOff(holder, seed)
			d.kill(asker)
			d.boot(holder)
			if got := holder.g.Log().LastIndex(); got < last {
				t.Errorf("the copy was confirmed up to entry %d, but ends at %d", last, got)
			}
		})
	}
}
