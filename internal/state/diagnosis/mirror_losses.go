package diagnosis

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// skipMemory is how long skipped offsets are reported, as by their alert.
const skipMemory = time.Hour

// MirrorLoss is what a node knows of the records that a mirror topic lacks.
type MirrorLoss struct {
	// Skipped counts the offsets that the source has deleted before their copy, since the node's start.
	Skipped  uint64
	LastSkip time.Time
	// Stranded counts the offsets that the source has accepted after the promotion.
	Stranded uint64
}

// Findings returns the warnings about a topic of a mirror.
func (l MirrorLoss) Findings(now time.Time, mirror string, t *metadata.Topic) (found []Finding) {
	add := func(text string, offsets uint64, next Step) {
		text = fmt.Sprintf("Mirror %q "+text, mirror, plural(offsets, "offset"), t.Kafka.Name)
		f := TopicOf(t).finding(MirrorLosingRecords, time.Time{}, text, next)
		f.Mirror = mirror
		found = append(found, f)
	}
	if l.Skipped > 0 && now.Sub(l.LastSkip) < skipMemory {
		add("has skipped %s of %s that the source deleted before they were copied.", l.Skipped,
			advise("Raise the source's retention. If the mirror has a rate limit, raise it with %s. This warning ends an hour after the last loss.",
				command("mirror update %s --rate SIZE", mirror)))
	}
	if l.Stranded > 0 {
		add("lacks %s of %s that only its source has, because the topic is promoted.", l.Stranded,
			advise("Move any producer that still writes to the source. Read the records there, from the end offsets in %s, and produce them "+
				"here. This warning stays until the mirror is deleted.", command("mirror status %s --partitions", mirror)))
	}
	return found
}
