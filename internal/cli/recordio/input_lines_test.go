package recordio

import "testing"

func TestLinesThatOpenNoQuotedCell(t *testing.T) {
	for _, line := range []string{`{"a":"x,"}`, `{"a":"\",","b":1}`, `a 5" disk`, `"a","b"`} {
		if endsInQuotedCell([]byte(line)) {
			t.Errorf("%s is taken for the start of a row", line)
		}
	}
}
