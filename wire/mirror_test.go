package wire

import (
	"reflect"
	"testing"
)

func TestMirrorLayouts(t *testing.T) {
	const (
		refusal  = "04240000 01000000 72"
		settings = "01000000 6d 01000000 70 01000000 01000000 62 01000000 74 01000000 75 01000000 67 01000000 68" +
			"02000000 01000000 61 01000000 31 01000000 62 01000000 32 0900000000000000 01 00"
		topic = "61000000 01000000 74 01000000 73 01000000 72 0100000000000000 0200000000000000 ffffffffffffffff" +
			"0300000000000000 0400000000000000 01000000 01000000 62 01000000 19000000 05000000 0600000000000000 0700000000000000 01000000 70"
		group  = "14000000 01000000 67 01000000 01000000 74 02000000 01 00"
		status = "e5000000" + settings + "01000000 63 01 01000000 01000000 78 0800000000000000 01000000" + topic + "01000000" + group
	)
	s := MirrorSettings{"m", "p", []string{"b"}, "t", "u", "g", "h", map[string]string{"b": "2", "a": "1"}, 9, true, false}
	r := Refusal{ErrMirrorNotFound, "r"}
	checkReplyLayouts(t, []replyLayout{
		{"01000000 6d", &GetMirrors{"m"}},
		{"01" + settings, &PutMirror{true, s}},
		{"01000000 6d 05000000 7061757365 01000000 01000000 74 00 01", &ControlMirror{"m", MirrorPause, []string{"t"}, false, true, false}},
		{refusal + "01000000" + status, &Mirrors{r, []MirrorStatus{{
			s, "c", true, []string{"x"}, 8,
			[]MirrorTopic{{"t", "s", "r", 1, 2, -1, 3, 4, []string{"b"}, []MirrorPartition{{5, 6, 7, "p"}}, nil}},
			[]MirrorGroup{{"g", []string{"t"}, 2, true, false}},
			nil, nil,
		}}}},
		{"01000000 6d 01000000 74 02000000 0300000000000000", &VerifyMirror{"m", "t", 2, 3}},
		{
			refusal + "0100000000000000 0200000000000000 0300000000000000 0400000000000000 0500000000000000 01000000 64",
			&VerifiedMirror{r, MirrorVerification{1, 2, 3, 4, 5, "d"}},
		},
	})
}

func TestMirrorOptionalFields(t *testing.T) {
	for _, want := range []Reply{
		&ControlMirror{Name: "m", Action: MirrorPromote, Force: true},
		&Mirrors{Mirrors: []MirrorStatus{{Notes: []string{"n"}}, {}}},
		&CreateACLs{ACLs: []ACL{{}}, SkipPromotionDenies: true},
		&AccessChange{Count: 1, Skipped: 2, Note: "n"},
		&Mirrors{Mirrors: []MirrorStatus{{Topics: []MirrorTopic{{Notes: []string{"n"}}, {}}, Missing: []MirrorMissingTopic{{"t", "r"}}}, {}}},
	} {
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface().(Reply)
		if err := got.Decode(want.Append(nil)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v, %v; want %+v", got, err, want)
		}
	}
}
