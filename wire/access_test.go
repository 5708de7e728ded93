package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func TestACLAndQuotaLayouts(t *testing.T) {
	const (
		binding = "01000000 61 01000000 62 01000000 63 01000000 64 01000000 65 01000000 66 01000000 67"
		page    = "05000000 01000000 73 01000000 6e"
		refusal = "04000000 01000000 72"
		entity  = "02000000 01000000 75 00 01000000 78 01000000 63 01 00000000"
		value   = "01000000 6b 000000000000f83f"
	)
	a, p, r := ACL{"a", "b", "c", "d", "e", "f", "g"}, AccessPage{5, "s", "n"}, Refusal{4, "r"}
	e, v := QuotaEntity{{"u", false, "x"}, {"c", true, ""}}, QuotaValue{"k", 1.5}
	checkReplyLayouts(t, []replyLayout{
		{binding + page, &ListACLs{a, p}},
		{refusal + "09000000 01000000 6e 01000000" + binding, &ACLs{r, 9, "n", []ACL{a}}},
		{"00 01 01000000" + binding, &CreateACLs{false, true, []ACL{a}, false}},
		{"01000000" + binding, &DeleteACLs{[]ACL{a}}},
		{refusal + "07000000", &AccessChange{Refusal: r, Count: 7}},
		{"01000000 75 00000000 01000000 6f 01000000 74 01000000 6e", &CheckAccess{"u", "", "o", "t", "n", ""}},
		{refusal + "01 01000000 79 01000000 01000000 7a 01" + binding, &AccessDecision{r, true, "y", []string{"z"}, &a}},
		{refusal + "00 00000000 00000000 00", &AccessDecision{Refusal: r}},
		{entity + page, &ListQuotas{e, p}},
		{refusal + "09000000 00000000 01000000" + entity + "01000000" + value, &Quotas{r, 9, "", []Quota{{e, []QuotaValue{v}}}}},
		{"00 01000000" + entity + value + "01", &AlterQuotas{false, []QuotaChange{{e, v, true}}}},
		{"02 01 75", &GetUserTokens{Name("u")}},
		{"01 02 01 75", &DeleteUserTokens{new(Name("u"))}},
		{"00", &DeleteUserTokens{}},
	})
}

// replyLayout is a value and its encoding in hex.
type replyLayout struct {
	text string
	want Reply
}

func checkReplyLayouts(t *testing.T, layouts []replyLayout) {
	t.Helper()
	for _, c := range layouts {
		data, _ := hex.DecodeString(strings.ReplaceAll(c.text, " ", ""))
		got := reflect.New(reflect.TypeOf(c.want).Elem()).Interface().(Reply)
		if err := got.Decode(data); err != nil || !reflect.DeepEqual(got, c.want) || !bytes.Equal(c.want.Append(nil), data) {
			t.Errorf("decoded %+v, %v; encoded %x", got, err, c.want.Append(nil))
		}
		for n := range data {
			if got.Decode(data[:n]) == nil {
				t.Errorf("%T: decoded %d of %d bytes", got, n, len(data))
			}
		}
	}
}

func TestCheckAccessEndsWithItsGroups(t *testing.T) {
	const layout = "\x01\x00\x00\x00u" + "\x00\x00\x00\x00" + "\x01\x00\x00\x00o" + "\x01\x00\x00\x00t" + "\x01\x00\x00\x00n" +
		"\x03\x00\x00\x00a\nb"
	want := CheckAccess{"u", "", "o", "t", "n", "a\nb"}
	var got CheckAccess
	err := got.Decode([]byte(layout))
	if err != nil || got != want || string(want.Append(nil)) != layout {
		t.Errorf("decoded %+v, %v; encoded %q", got, err, want.Append(nil))
	}
}
