package keyhash

import (
	"fmt"
	"testing"
)

// Commands with different fallbacks take turns on a new topic. No key may change its partition.
func TestDetectionKeepsKeysInTheirPartitions(t *testing.T) {
	for topic := range 20 {
		s, stored := new(Sample), map[string]uint32{}
		for i := range 30 {
			key := fmt.Sprint(topic, "-", i*i%7)
			d := s.Detect(partitions, Fallback((topic+i)%2 == 0))
			p, err := d.Partition([]byte(key), true)
			if before, ok := stored[key]; err != nil || ok && p != before || (d.Guess != "") != (i == 0) {
				t.Fatalf("key %s: partition %d after %d, guess %q, error %v", key, p, before, d.Guess, err)
			}
			stored[key] = p
			s.Add(p, keyed([]byte(key), false))
		}
	}
}

// Java wrote each key to a topic that has grown since. One key may then fit another hash by chance, which must not pass for knowledge.
func TestOneKeyOfAGrownTopicIsAGuess(t *testing.T) {
	for i := range 50 {
		key, s := fmt.Append(nil, "old", i), new(Sample)
		m, before := keyed(key, false), Murmur2.Partition(key, partitions/2)
		m.ID.Hi = uint64(before) + 1
		s.Add(before, m)
		d := s.Detect(partitions, Murmur2)
		if p, err := d.Partition(key, false); err == nil && p != Murmur2.Partition(key, partitions) && d.Warning() == "" {
			t.Errorf("%s goes to partition %d without a warning", key, p)
		}
	}
	if d := write(new(Sample), true, CRC32, "k", 3).Detect(partitions, Murmur2); d.Warning() != "" {
		t.Errorf("three keys in six partitions: %s", d.Warning())
	}
}
