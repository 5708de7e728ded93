package schemas

import (
	"math"
	"time"
)

const (
	skippedIDs = 10_000
	// clockEpoch is the start of 2026, in seconds since 1970. The clock adds one id per second.
	clockEpoch = 1_767_225_600
	// maxClockIDs keeps a wrong clock from using up all ids.
	maxClockIDs = 1 << 30
)

// Log describes the topic for which a change is planned.
type Log struct {
	TopicID string
	Now     time.Time
	// MayHaveLost means that the topic may have had records even if it is empty.
	MayHaveLost bool
	// LostByRebuild means that a rebuild from the object store leaves the topic empty.
	LostByRebuild bool
	// Loss identifies the latest deletion of the topic's first records. It is 0 if there was none.
	Loss uint64
}

// marker ends every change.
type marker struct {
	Highest int32  `json:"highestId"`
	TopicID string `json:"topicId"`
	Time    int64  `json:"time"` // seconds since 1970
	// Imported means that the newest id came from another registry.
	Imported bool `json:"imported,omitempty"`
	// Repaired is the [Log.Loss] at the time of the latest change in IMPORT mode.
	Repaired uint64 `json:"repaired,omitempty"`
}

// Repaired reports whether an import has followed a [Log.Loss].
func (s *State) Repaired(loss uint64) bool { return s.marker.Repaired == loss }

// Moved reports whether the last marker was written to another topic, as after a restore, a rebuild or a failover.
func (s *State) Moved(topicID string) bool { return s.commits > 0 && s.marker.TopicID != topicID }

// Foreign reports whether the log has records, but only those of another registry.
func (s *State) Foreign() bool { return s.commits == 0 && s.HasForeignTail() }

// floor returns the highest id that may have been acknowledged. A copy of a log can lack its newest ids, so it skips ahead.
func (s *State) floor(log Log) int32 {
	if !s.Moved(log.TopicID) && (s.commits > 0 || s.logBytes == 0 && !log.MayHaveLost) {
		return s.highest
	}
	return s.skip(log)
}

// lastTaken returns the id after which the next one is assigned. The source of an import may have used higher ids than it has exported:
// for schemas that it has deleted permanently, or registered since.
func (s *State) lastTaken(log Log) int32 {
	if s.marker.Imported {
		return s.skip(log)
	}
	return s.floor(log)
}

// skip returns an id well above the highest. Both bounds grow with the clock, so that two restores of one backup differ even if the backup
// has skipped before.
func (s *State) skip(log Log) int32 {
	seconds := func(since int64) int64 { return min(max(0, log.Now.Unix()-since), maxClockIDs) }
	floor := int64(s.highest) + skippedIDs
	if s.Moved(log.TopicID) {
		floor += seconds(s.marker.Time)
	}
	floor = max(floor, seconds(clockEpoch))
	if s.Moved(log.TopicID) && s.marker.Imported { // the original log may have made the same skip since
		floor += skippedIDs
	}
	return int32(min(floor, math.MaxInt32))
}

// Marker returns the record that ends a change. It records a skip even if the change assigns no id.
func (s *State) Marker(log Log, change []Record) Record {
	written, imported := New().Apply(change), s.marker.Imported
	for _, v := range written.Select(Live, func(v Version) bool { return s.ids[v.ID].Schema == nil }) {
		imported = s.Mode(v.Subject) == Import
	}
	repaired := s.marker.Repaired
	if s.Mode(Global) == Import {
		repaired = log.Loss
	}
	return key{Type: keyMarker}.record(marker{max(s.floor(log), written.highest), log.TopicID, log.Now.Unix(), imported, repaired})
}

// CheckNewIDs returns an error if no id may be assigned.
func (s *State) CheckNewIDs(log Log) error {
	switch {
	case log.LostByRebuild && len(s.ids) == 0:
		return Errorf(NotPermitted, "the registry's topic is compacted and has no schemas, so a rebuild may have lost them: "+
			"import them with whippet schema copy, or delete the topic if it never had any")
	case s.lastTaken(log) == math.MaxInt32:
		return Errorf(NotPermitted, "all schema ids are used up")
	}
	return nil
}
