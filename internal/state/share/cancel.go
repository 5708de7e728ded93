package share

// CancelResult is what became of a message that was to be canceled.
type CancelResult uint8

// The results of a cancellation. Nodes exchange their values.
const (
	Canceled        CancelResult = iota
	AlreadyFinished              // accepted, canceled, dead-lettered or deleted
	NotScheduled                 // it is unfinished, but has no delivery time ahead of it
	NoSuchMessage                // the offset is beyond the readable end
	TooScattered                 // it is behind a backlog in which too many messages have been canceled
)

// Unfinished reports whether a message is in the ranges or in the timetable.
func (d *Dispatcher) Unfinished(offset uint64) bool {
	return d.ranges.count(Span{offset, offset + 1}) > 0 || d.timetable.has(offset)
}

// CancelAll cancels those of some messages that are scheduled. It reports whether it had to stop at [TooScattered].
func (d *Dispatcher) CancelAll(offsets []uint64) (canceled uint64, scattered bool) {
	for _, offset := range offsets {
		result := d.Cancel(offset)
		if result == TooScattered {
			return canceled, true
		}
		if result == Canceled {
			canceled++
		}
	}
	return canceled, false
}

// Cancel finishes a member. No worker has seen one: its removal from the timetable is committed before its first delivery.
func (d *Dispatcher) Cancel(offset uint64) CancelResult {
	one := Span{offset, offset + 1}
	if offset >= d.end {
		return NoSuchMessage
	}
	r, inRanges := d.ranges.first(one)
	member := d.timetable.has(offset)
	switch {
	case !member && !inRanges:
		return AlreadyFinished
	case !member || inRanges && !r.value.undelivered():
		return NotScheduled
	case !inRanges:
		d.unschedule(one)
	case offset > d.cursor && len(d.ranges) >= maxRanges:
		return TooScattered
	default:
		d.finish(one, r.value)
	}
	return Canceled
}
