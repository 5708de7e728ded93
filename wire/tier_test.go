package wire

import (
	"reflect"
	"testing"
)

func TestTierLayouts(t *testing.T) {
	const (
		refusal   = "0e240000 01000000 72"
		names     = "020173 020174"
		two       = "0100000000000000 0200000000000000"
		four      = two + "0300000000000000 0400000000000000"
		usage     = four + "0500000000000000"
		partition = "52000000 06000000 01" + four + usage + "01000000 70"
		topic     = "07000000 08000000 01000000 73 01000000 74 01000000 6b 01 00 09000000 0a000000" + usage + "01000000 65 01000000" + partition
	)
	r, u := Refusal{ErrObjectStore, "r"}, TierUsage{1, 2, 3, 4, 5}
	tiered := TieredTopic{7, 8, "s", "t", "k", true, false, 9, 10, u, "e", []TieredPartition{{6, true, 1, 2, 3, 4, u, "p"}}}
	checkReplyLayouts(t, []replyLayout{
		{refusal + "01000000 6c 01000000 65" + two + "0300000000000000", &ObjectStore{r, ObjectStoreStatus{"l", "e", 1, 2, 3}, nil}},
		{names, &GetTieredTopic{Name("s"), Name("t")}},
		{topic, &tiered},
		{"01000000 a8000000" + topic, &TieredTopics{[]TieredTopic{tiered}}},
		{names + "02000000 0300000000000000 01", &VerifyTier{Name("s"), Name("t"), 2, 3, true}},
		{names + "02000000 01000000 6f 01", &GiveUpObject{Name("s"), Name("t"), 2, "o", true}},
		{
			refusal + two + "01000000 1a000000 01000000 6f" + two + "01000000 63 01 0900000000000000",
			&VerifiedTier{r, TierVerification{1, 2, []ObjectProblem{{"o", 1, 2, "c", false}}, true, 9}},
		},
		{refusal + "0200000000000000", &ClaimedObjectStore{r, 2}},
	})
}

func TestOptionalTierFields(t *testing.T) {
	for _, want := range []Reply{
		&GetObjectStore{CountUnreferenced: true},
		&ObjectStore{Unreferenced: &UnreferencedObjects{1, 2, 3}},
		&VerifiedTier{TierVerification: TierVerification{Problems: []ObjectProblem{{Local: true}, {}}, More: true}},
		&ExportMessages{Packed: true, Bounds: true, Extent: true},
		&PartitionBounds{ExtentEnd: 7},
	} {
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface().(Reply)
		if err := got.Decode(want.Append(nil)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}
