package scrub

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/group"
)

const (
	// FileName is that of the stored state, in the data directory.
	FileName = "scrub.state"
	magic    = "WPSCRUB1"
	// maxRechecks bounds the stored list of damaged segments, and with it the file. The next pass finds the others again.
	maxRechecks  = 1000
	maxFileBytes = 1 << 20
)

var errCorruptState = errors.New("the file is corrupt, or of another release")

// position names a segment by its group and first index. A pass visits segments in that order.
type position struct {
	Group group.ID `json:"group"`
	Index uint64   `json:"index"`
}

func (p position) before(o position) bool {
	return p.Group < o.Group || p.Group == o.Group && p.Index < o.Index
}

// state is what survives a restart. It is a hint: without it, a new pass begins.
type state struct {
	Completed uint64     `json:"completed"` // when the last pass ended, µs; 0 = never
	Running   bool       `json:"running"`
	Rate      int64      `json:"rate"` // of a pass that an operator has started; 0 = it is a scheduled one
	Next      position   `json:"next"`
	Verified  int64      `json:"verified"` // bytes before Next
	Recheck   []position `json:"recheck"`  // damaged segments, and those whose scrub was interrupted
}

// due reports whether a scheduled pass should begin. A time far in the future comes from a wrong clock, and must not postpone it.
func (s *state) due(now uint64, interval time.Duration) bool {
	return !s.Running && (s.Completed == 0 || max(now, s.Completed)-min(now, s.Completed) >= uint64(interval.Microseconds()))
}

// begin starts a pass from the first segment.
func (s *state) begin(rate int64) { s.Running, s.Rate, s.Next, s.Verified = true, rate, position{}, 0 }

func (s *state) encode() []byte {
	body, _ := json.Marshal(s) // it has only numbers
	return append(binary.LittleEndian.AppendUint64([]byte(magic), xxh3.Hash(body)), body...)
}

func decodeState(b []byte) (s state, _ error) {
	const header = len(magic) + 8
	if len(b) < header || string(b[:len(magic)]) != magic || binary.LittleEndian.Uint64(b[len(magic):]) != xxh3.Hash(b[header:]) ||
		json.Unmarshal(b[header:], &s) != nil {
		return state{}, errCorruptState
	}
	return s, nil
}
