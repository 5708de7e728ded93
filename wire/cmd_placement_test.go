package wire

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The bytes follow the layouts in docs/internals/protocol/extension.md.
func TestPlacementLayouts(t *testing.T) {
	t.Parallel()
	const (
		a, b, empty  = "01000000 61 ", "01000000 62 ", "00000000 "
		onlyA, onlyB = "01000000 " + a, "01000000 " + b
		topic        = "0104 01000000 0201 74 " // stream 1, topic "t"
	)
	for name, c := range map[string]struct {
		value Reply
		bytes string
	}{
		"get topic placement": {&GetTopicPlacement{Stream: ID(1), Topic: Name("t")}, topic},
		"move":                {&MoveReplica{ID(1), Name("t"), 3, "a", "b", false}, topic + "03000000" + a + b + "00"},
		"cancel":              {&MoveReplica{ID(1), Name("t"), 3, "", "", true}, topic + "03000000" + empty + empty + "01"},
		"remove":              {&RemoveNode{Name: "a", Dead: true}, a + "01 00 00"},
		"undo":                {&RemoveNode{Name: "a", Undo: true}, a + "00 00 01"},
		"discard":             {&DiscardPartition{ID(1), Name("t"), 3, false}, topic + "03000000"},
		"refusal":             {&PlacementChange{"b"}, b},
		"recover": {
			&RecoverPartition{ID(1), Name("t"), 3, "a", 4, 5, true, false}, topic + "03000000" + a + "0400000000000000 0500000000000000 01 00",
		},
		"recovery": {
			&PartitionRecovery{"a", true, []PartitionCopy{{"a", "b", 1, 9, []LostOffsets{{2, 3}}, 7, 1, false, true}}, "b", 10, []string{"a"}},
			a + "01 01000000 44000000" + a + b + "0100000000000000 0900000000000000 01000000 10000000 0200000000000000 0300000000000000" +
				"0700000000000000 0100000000000000 00 01" + b + "0a00000000000000" + onlyA,
		},
		"topic placement": {
			&TopicPlacement{1, []PartitionPlacement{{2, []string{"a", "b"}, []string{"b"}, []string{"a"}}}},
			"01000000 01000000 24000000 02000000 02000000" + a + b + onlyB + onlyA,
		},
		"placement": {
			&Placement{
				[]NodePlacement{{"a", "b", "active", true, 7, ""}},
				[]Move{{"partition", 1, 2, 3, "a", "b", []string{"a"}, []string{"b"}, "b", 256, true}}, 5,
			},
			"01000000 1d000000" + a + b + "06000000 616374697665 01 07000000" + empty +
				"01000000 43000000 09000000 706172746974696f6e 01000000 02000000 03000000" + a + b + onlyA + onlyB + b + "0001000000000000 01" +
				"05000000",
		},
	} {
		t.Run(name, func(t *testing.T) {
			want, err := hex.DecodeString(strings.ReplaceAll(c.bytes, " ", ""))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, c.value.Append(nil)); diff != "" {
				t.Errorf("encoding: %s", diff)
			}
			got := reflect.New(reflect.TypeOf(c.value).Elem()).Interface().(Reply)
			if err := got.Decode(want); err != nil || !reflect.DeepEqual(got, c.value) {
				t.Errorf("decoded %+v, %v", got, err)
			}
			for n := range len(want) {
				if got.Decode(want[:n]) == nil {
					t.Errorf("accepted the first %d bytes", n)
				}
			}
		})
	}
}

func TestPlacementRecordLength(t *testing.T) {
	t.Parallel()
	decode := func(text string) (p TopicPlacement, err error) {
		b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
		err = p.Decode(b)
		return p, err
	}
	const lists = "00000000 00000000 00000000"
	p, err := decode("03000000 02000000 12000000 07000000" + lists + "ffff 10000000 08000000" + lists)
	if err != nil || len(p.Partitions) != 2 || p.Partitions[1].ID != 8 {
		t.Errorf("a record with an additional field: %+v, %v", p, err)
	}
	if _, err := decode("03000000 01000000 04000000 07000000" + lists); err == nil {
		t.Error("a record was read beyond its length")
	}
}
