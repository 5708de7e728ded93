package queue

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestResetIsNotConfirmedIfAPauseBeginsMeanwhile(t *testing.T) {
	queueTest(t, func(k *queueRig) {
		k.sendKeys("ab")
		q := k.queue()
		pause := func() {
			paused := k.topic().WithOptions(nil, wire.Options{{Key: metadata.OptPaused, Value: wire.StringValue("pause")}})
			k.Apply(metadata.OpRestoreTopic, &metadata.RestoreTopic{Stream: *k.Store.Catalog().StreamByID(paused.Stream), Topic: paused})
		}
		synctest.Wait()
		k.onClock.Store(&pause) // the first check reads the clock after the catalog
		err := q.Reset(k.T.Context(), wire.QueuePosition{To: wire.QueueToLatest})
		if !errors.Is(err, wire.ErrTransientNotCommitted) {
			k.T.Fatalf("got %v", err)
		}
	})
}
