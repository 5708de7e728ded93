package health

import (
	"encoding/binary"
	"time"
)

// Report is what a node tells its peers about itself: condition u8, flags u8 (1 = probed, 2 = has a leader, 4 = just started), latency
// in ns u64, space level u8, all little-endian. A receiver ignores what follows.
type Report struct {
	Condition   Condition
	Probed      bool          // a probe has just succeeded, so a low latency does not merely mean that the disk is idle
	Latency     time.Duration // the longest recent wait for the disk
	SpaceLevel  uint8         // the lowest class of writes that the disk takes
	HasLeader   bool          // it leads the metadata, or hears from the node that does
	JustStarted bool          // it has run for less than cluster.address_cache_time
}

const reportSize = 11

// Append encodes the report.
func (r Report) Append(dst []byte) []byte {
	var flags byte
	if r.Probed {
		flags = 1
	}
	if r.HasLeader {
		flags |= 2
	}
	if r.JustStarted {
		flags |= 4
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, byte(r.Condition), flags), uint64(r.Latency))
	return append(dst, r.SpaceLevel)
}

// DecodeReport returns false if b is malformed.
func DecodeReport(b []byte) (Report, bool) {
	if len(b) < reportSize {
		return Report{}, false
	}
	r := Report{Condition: Condition(b[0]), Probed: b[1]&1 != 0, Latency: time.Duration(binary.LittleEndian.Uint64(b[2:])), SpaceLevel: b[10]}
	r.HasLeader = b[1]&2 != 0
	r.JustStarted = b[1]&4 != 0
	return r, r.Latency >= 0
}
