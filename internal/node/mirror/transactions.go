package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
)

// longTransactionMemory is for how long one long transaction makes the next ones count as long, unless short ones follow:
// Kafka's transaction.max.timeout.ms.
const longTransactionMemory = 15 * time.Minute

// logEnds are a partition's last stable offset and high watermark at the source. Nothing between them can be copied.
type logEnds struct{ stable, high int64 }

func (e logEnds) undecided() bool { return e.stable < e.high }

// listEnds asks for the high watermarks first, so that a plain write between the two requests does not look like a transaction. It takes
// the leader epochs of [source.ListBounds]. With an error it still returns the ends that are known.
func listEnds(ctx context.Context, to kmsg.Requestor, epochs map[source.Partition]int32) (map[source.Partition]logEnds, error) {
	high, err := source.ListBounds(ctx, to, epochs, source.End)
	if err != nil {
		return nil, err
	}
	stable, err := source.ListBounds(ctx, to, epochs, source.Stable)
	ends := make(map[source.Partition]logEnds, len(epochs))
	for p := range epochs {
		if failure := cmp.Or(high[p].Err, stable[p].Err); failure == nil {
			ends[p] = logEnds{stable[p].At, max(stable[p].At, high[p].At)}
		} else if err == nil {
			err = fmt.Errorf("list the offsets of %v: %w", p, failure)
		}
	}
	return ends, err
}

// transactions follows the open transactions of a partition at the source, during one session.
type transactions struct {
	logEnds

	openSince time.Time // since when the stable offset has been held where it is
	sawEnd    bool      // a transaction has ended
	longEnded time.Time // when the last one ended that took more than maxLag
	// shortTotal is for how long short ones have held the stable offset since then. Their number would prove nothing, because the long
	// transactions of a checkpoint end in quick succession.
	shortTotal time.Duration
}

// observe takes ends in any order, since they only grow during a session.
func (t *transactions) observe(ends logEnds, now time.Time) {
	switch {
	case !t.undecided():
		t.openSince = now
	case ends.stable > t.stable:
		if held := now.Sub(t.openSince); held > maxLag {
			t.longEnded, t.shortTotal = now, 0
		} else if t.shortTotal += held; t.shortTotal > maxLag {
			t.longEnded = time.Time{}
		}
		t.sawEnd, t.openSince = true, now
	}
	t.logEnds = logEnds{max(t.stable, ends.stable), max(t.high, ends.high)}
}

// delayWrites reports whether a write might not be copied back in time, so that its producer would send it again. That is so during any
// transaction, unless the partition's are known to be short: those of Kafka Streams follow each other without a pause.
func (t *transactions) delayWrites(now time.Time) bool {
	short := t.sawEnd && now.Sub(t.openSince) <= maxLag && now.Sub(t.longEnded) > longTransactionMemory
	return t.undecided() && !short
}
