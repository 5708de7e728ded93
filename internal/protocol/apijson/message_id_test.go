package apijson

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestMessageID(t *testing.T) {
	for text, want := range map[string]wire.U128{
		`7`:                               {Lo: 7},
		`1267650600228229401496703205376`: {Hi: 1 << 36}, // 2^100, as a poll shows it
		`340282366920938463463374607431768211455`: {Hi: 1<<64 - 1, Lo: 1<<64 - 1},
		`"20282409603651670423947251286016"`:      {Hi: 1 << 40}, // 2^104 has 32 decimal digits
		`"0000000000000001000000000000000a"`:      {Hi: 1, Lo: 10},
		`"00000000-0000-0001-0000-000000000010"`:  {Hi: 1, Lo: 16},
	} {
		var id messageID
		if err := json.Unmarshal([]byte(text), &id); err != nil || wire.U128(id) != want {
			t.Errorf("%s: %v, %v; want %v", text, wire.U128(id), err, want)
		}
	}
	long := strings.Repeat("9", 10_000)
	for _, text := range []string{
		`null`, `-1`, `-0`, `1.5`, `1e3`, `true`, `[]`, `""`, `"+1"`, `"x"`, `"-20282409603651670423947251286016"`,
		`340282366920938463463374607431768211456`, long, `"` + long + `"`,
	} {
		if err := new(messageID).UnmarshalJSON([]byte(text)); err == nil || len(err.Error()) > 200 {
			t.Errorf("%.50s: want a short error, got %.250v", text, err)
		}
	}
}
