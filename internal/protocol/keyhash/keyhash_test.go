package keyhash

import (
	"fmt"
	"hash/fnv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/wire"
)

func TestHashesMatchOtherClients(t *testing.T) {
	fnv1a := func(b []byte) uint32 {
		h := fnv.New32a()
		_, _ = h.Write(b)
		return h.Sum32()
	}
	for h, hasher := range map[Hash]kgo.PartitionerHasher{Murmur2: nil, FNV1a: kgo.SaramaCompatHasher(fnv1a)} {
		reference := kgo.StickyKeyPartitioner(hasher).ForTopic("t")
		for i := range 200 {
			key, count := []byte(fmt.Sprint(strings.Repeat("é", i%7), i)), 1+i%50
			if got, want := h.Partition(key, uint32(count)), reference.Partition(&kgo.Record{Key: key}, count); int(got) != want {
				t.Errorf("%s of %q in %d partitions: got %d, want %d", h, key, count, got, want)
			}
		}
	}
	const check = 0xcbf43926 // of CRC-32/ISO-HDLC; it has the sign bit, which librdkafka keeps
	if got := CRC32.Partition([]byte("123456789"), 1000); got != check%1000 {
		t.Errorf("crc32: got %d", got)
	}
}

const partitions = 6

// write adds keys as a producer with that hash would store them.
func write(s *Sample, kafka bool, h Hash, prefix string, keys int) *Sample {
	for i := range keys {
		key := fmt.Append(nil, prefix, i)
		var m wire.MessageView
		p := h.Partition(key, partitions)
		if m.Offset = uint64(i); kafka {
			m.ID = wire.U128{Hi: uint64(p) + 1, Lo: m.Offset}
		}
		m.Payload, m.HeadersBytes = []byte{0}, keyed(key, false).HeadersBytes
		s.Add(p, &m)
	}
	return s
}

func keyed(key []byte, tombstone bool) *wire.MessageView {
	return &wire.MessageView{Payload: []byte{0}, HeadersBytes: wire.KeyHeaders(key, tombstone).Append(nil)}
}

func TestSampleIdentifiesTheHash(t *testing.T) {
	for name, c := range map[string]struct {
		sample *Sample
		want   Hash
	}{
		"empty":                    {new(Sample), Iggy},
		"Iggy":                     {write(new(Sample), false, Iggy, "k", 20), Iggy},
		"one key in another place": {write(new(Sample), false, CRC32, "k", 1), Iggy},
		"Java":                     {write(new(Sample), true, Murmur2, "k", 8), Murmur2},
		"librdkafka":               {write(new(Sample), true, CRC32, "k", 8), CRC32},
		"sarama":                   {write(new(Sample), true, FNV1a, "k", 8), FNV1a},
		"Java and stray writes":    {write(write(new(Sample), true, Murmur2, "k", 8), false, Iggy, "stray", 8), Murmur2},
		"Go client with murmur2":   {write(new(Sample), false, Murmur2, "k", 8), Murmur2},
	} {
		for i := range 20 {
			key := fmt.Append(nil, "new", i)
			if got, err := c.sample.Partition(key, true, partitions); err != nil || got != c.want.Partition(key, partitions) {
				t.Errorf("%s: %s goes to partition %d, error %v", name, key, got, err)
			}
		}
	}
}

func TestSampleDoesNotGuess(t *testing.T) {
	mixed := write(write(new(Sample), true, Murmur2, "a", 8), true, CRC32, "b", 8)
	if _, err := mixed.Partition([]byte("k"), false, partitions); err == nil || !strings.Contains(err.Error(), "no known hash") {
		t.Errorf("two hashes: %v", err)
	}

	// One key can fit two hashes. Its own partition is known then, but not that of every other key.
	var shared []byte
	for i := 0; shared == nil; i++ {
		if key := fmt.Append(nil, i, "-0"); Murmur2.Partition(key, partitions) == CRC32.Partition(key, partitions) {
			shared = key
		}
	}
	few := write(new(Sample), true, Murmur2, strings.TrimSuffix(string(shared), "0"), 1)
	for _, key := range [][]byte{shared, []byte("a"), []byte("b"), []byte("c")} {
		got, err := few.Partition(key, false, partitions)
		wrong := got != Murmur2.Partition(key, partitions) || got != CRC32.Partition(key, partitions)
		if err == nil && wrong || err != nil && string(key) == string(shared) {
			t.Errorf("%s goes to partition %d, error %v", key, got, err)
		}
	}

	key, moved := []byte("k"), new(Sample)
	elsewhere := (Iggy.Partition(key, partitions) + 1) % partitions
	moved.Add(elsewhere, keyed(key, false))
	_, err := moved.Partition(key, true, partitions)
	if err == nil || !strings.Contains(err.Error(), fmt.Sprint("value in partition ", elsewhere)) {
		t.Errorf("a tombstone for a key in another partition: %v", err)
	}
	moved.Add(elsewhere, keyed(key, true))
	if _, err := moved.Partition(key, true, partitions); err != nil {
		t.Errorf("after that value was deleted: %v", err)
	}
}
