package clock

import "time"

// AgeWatch finds old timestamps by the monotonic clock. It serves tables that refuse clients when they are full, because a wrong wall
// clock can hold back [Clock.Cutoff] indefinitely. The zero value has seen no timestamp. It is not safe for concurrent use.
type AgeWatch struct {
	sampled time.Duration // monotonic
	stamp   uint64        // the timestamp at that moment
	aged    uint64        // that of the sample before
}

// NewAgeWatch returns a watch whose first sample is a timestamp at a monotonic time.
func NewAgeWatch(mono time.Duration, stamp uint64) AgeWatch {
	return AgeWatch{sampled: mono, stamp: stamp}
}

// Sample notes the current timestamp, unless the last sample is younger than age. All calls must pass the same age.
func (w *AgeWatch) Sample(mono, age time.Duration, stamp uint64) {
	if mono-w.sampled >= age {
		*w = AgeWatch{sampled: mono, stamp: stamp, aged: w.stamp}
	}
}

// Aged returns a timestamp that was current at least the age ago, or 0. Lower ones are older, unless the clock has stepped back since.
func (w *AgeWatch) Aged() uint64 { return w.aged }

// StepBack lowers the samples to a timestamp to which the clock has stepped back.
func (w *AgeWatch) StepBack(to uint64) {
	w.stamp = min(w.stamp, to)
	w.aged = min(w.aged, to)
}
