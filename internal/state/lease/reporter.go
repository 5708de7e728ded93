package lease

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// MaxReport is the number of sessions in one report.
const MaxReport = 8192

// Reporter collects the sessions that a node has heard from since its last report. The zero value is ready for use.
type Reporter struct{ heard map[uint64]struct{} }

// Heard adds sessions to the next report. It also takes back a report that could not be delivered.
func (r *Reporter) Heard(sessions ...uint64) {
	if r.heard == nil {
		r.heard = map[uint64]struct{}{}
	}
	for _, number := range sessions {
		if len(r.heard) < 2*metadata.MaxClientsMax { // a full client table, and as many sessions that have ended since the last report
			r.heard[number] = struct{}{}
		}
	}
}

// Take returns the pending reports and forgets them.
func (r *Reporter) Take() []Report {
	heard := Report(slices.Sorted(maps.Keys(r.heard)))
	r.heard = nil
	return slices.Collect(slices.Chunk(heard, MaxReport))
}

// Report lists session numbers. It is encoded as a little-endian u64 each.
type Report []uint64

// Append encodes the report.
func (r Report) Append(dst []byte) []byte {
	for _, number := range r {
		dst = binary.LittleEndian.AppendUint64(dst, number)
	}
	return dst
}

// DecodeReport reads what [Report.Append] wrote.
func DecodeReport(b []byte) (Report, error) {
	if len(b)%8 != 0 || len(b)/8 > MaxReport {
		return nil, fmt.Errorf("lease: malformed report of %d bytes", len(b))
	}
	report := make(Report, 0, len(b)/8)
	for number := range slices.Chunk(b, 8) {
		report = append(report, binary.LittleEndian.Uint64(number))
	}
	return report, nil
}
