package coordinator

import (
	"slices"
	"testing"
)

// twoTopics follows the schema ConsumerProtocolAssignment: partition 7 of a, partitions 1 and 2 of t, and null user data.
const twoTopics = "\x00\x03\x00\x00\x00\x02" + "\x00\x01a\x00\x00\x00\x01\x00\x00\x00\x07" +
	"\x00\x01t\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x02" + "\xff\xff\xff\xff"

func TestAssignedPartitions(t *testing.T) {
	for n := range len(twoTopics) + 1 {
		want := []uint32{1, 2}
		if n < len(twoTopics)-4 {
			want = nil
		}
		if got := AssignedPartitions([]byte(twoTopics[:n]), "t"); !slices.Equal(got, want) {
			t.Errorf("%d bytes: got %v, want %v", n, got, want)
		}
	}
}

func FuzzAssignedPartitions(f *testing.F) {
	f.Add([]byte(twoTopics))
	f.Fuzz(func(t *testing.T, assignment []byte) {
		if got := AssignedPartitions(assignment, "t"); 4*len(got) > len(assignment) {
			t.Errorf("%d partitions in %d bytes", len(got), len(assignment))
		}
	})
}
