package diagnosis

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
)

const (
	// DiskInterval is the time between two samples of a disk.
	DiskInterval                   = time.Minute
	minDiskSamples, maxDiskSamples = 5, 11
	diskHorizon                    = 24 * time.Hour
	namedTopics                    = 3
)

// Disk is the history of a node's free space. Its samples are never modified, so a copy is a snapshot.
type Disk struct {
	samples []diskSample
	since   time.Time // when it began to fill; zero if it does not
}

type diskSample struct {
	at    time.Time
	free  uint64
	sizes map[uint64]uint64 // by metadata.Topic.Created; nil unless the disk was filling
}

// timeLeft returns the seconds from b until the disk is full, at the rate between two samples.
func timeLeft(a, b diskSample) float64 {
	if b.free >= a.free {
		return math.Inf(1)
	}
	return float64(b.free) / float64(a.free-b.free) * b.at.Sub(a.at).Seconds()
}

func fills(a, b diskSample) bool { return timeLeft(a, b) < diskHorizon.Seconds() }

// With returns the history with one more sample. It measures the topics only while the disk fills.
func (d Disk) With(now time.Time, free uint64, measureTopics func() map[uint64]uint64) Disk {
	s, kept := diskSample{at: now, free: free}, d.samples[max(0, len(d.samples)+1-maxDiskSamples):]
	var since time.Time
	if len(kept) > 0 && fills(kept[0], s) {
		s.sizes, since = measureTopics(), cmp.Or(d.since, kept[len(kept)-1].at)
	}
	return Disk{append(slices.Clone(kept), s), since}
}

// StoredTopic describes the replicas of a topic on one node.
type StoredTopic struct {
	Topic // zero if the user may not see it

	// MaxBytes and MaxAge are the limits of its retention; 0 = none. Deletion takes whole segments, and so may exceed them by SegmentBytes.
	MaxBytes, SegmentBytes float64
	MaxAge                 time.Duration
	// Uploads means that a local limit would free space without deleting records.
	Uploads bool
}

// growth returns how many bytes a topic of some size gains within the horizon, at a rate in bytes per second.
func (t StoredTopic) growth(size, rate float64) float64 {
	final := size + rate*diskHorizon.Seconds()
	for _, kept := range []float64{t.MaxBytes, rate * t.MaxAge.Seconds()} {
		if kept > 0 {
			final = min(final, kept+min(kept, t.SegmentBytes))
		}
	}
	return max(0, final-size)
}

// Findings warns if the disk has been filling for minutes, still does, and retention will not stop that in time.
func (d Disk) Findings(node string, topics func() map[uint64]StoredTopic) []Finding {
	start := slices.IndexFunc(d.samples, func(s diskSample) bool { return s.sizes != nil })
	if d.since.IsZero() || len(d.samples)-start < minDiskSamples {
		return nil
	}
	s := d.samples[start:]
	first, middle, last := s[0], s[len(s)/2], s[len(s)-1]
	if !fills(first, middle) || !fills(middle, last) || !fills(s[len(s)-3], last) {
		return nil
	}
	elapsed := last.at.Sub(first.at).Seconds()
	otherRate, needed := float64(first.free-last.free)/elapsed, 0.0
	var growing []growingTopic
	for id, t := range topics() {
		size := float64(last.sizes[id])
		rate := (size - float64(first.sizes[id])) / elapsed
		growth := t.growth(size, rate)
		if otherRate, needed = otherRate-rate, needed+growth; growth > 0 && t.Name != "" {
			growing = append(growing, growingTopic{t, rate, growth})
		}
	}
	otherGrowth := max(0, otherRate) * diskHorizon.Seconds()
	if needed+otherGrowth < float64(last.free) {
		return nil
	}
	text := fmt.Sprintf("The disk of %s has %s free, and will be full in about %s at the present rate.",
		node, units.Size(last.free), roughly(time.Duration(timeLeft(first, last))*time.Second))
	if otherGrowth > needed {
		return []Finding{nodeFinding(DiskFilling, node, d.since, text+" Most of the growth is not in topics.",
			advise("Find what else writes to that file system, or enlarge it."))}
	}
	top, sentence := describeGrowth(growing)
	limit := lossy("topic alter-config %s --set retention.bytes=SIZE", cmp.Or(top.Name, "TOPIC"))
	if top.Uploads {
		limit = command("topic alter-config %s --set local.retention.bytes=SIZE", top.Name)
	}
	f := top.finding(DiskFilling, d.since, text+sentence, advise("Enlarge the disk, or limit each partition with %s.", limit))
	f.Node = node
	return []Finding{f}
}

type growingTopic struct {
	StoredTopic

	rate, growth float64
}

func describeGrowth(topics []growingTopic) (top StoredTopic, sentence string) {
	if len(topics) == 0 {
		return top, ""
	}
	slices.SortFunc(topics, func(a, b growingTopic) int {
		return cmp.Or(cmp.Compare(b.growth, a.growth), cmp.Compare(a.Name, b.Name))
	})
	var names []string
	for _, t := range topics[:min(len(topics), namedTopics)] {
		names = append(names, fmt.Sprintf("%s (%s per hour)", t.Name, units.Size(uint64(t.rate*time.Hour.Seconds()))))
	}
	return topics[0].StoredTopic, " Growing most: " + strings.Join(names, ", ") + "."
}
