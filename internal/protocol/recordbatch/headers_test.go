package recordbatch

import (
	"fmt"
	"testing"
)

func TestEachHeader(t *testing.T) {
	expect := func(what string, b Batch, name, want string) {
		t.Helper()
		b.Stamp(10, 0)
		got := ""
		matches := func(n []byte) bool { return string(n) == name }
		err := EachHeader(b, matches, func(offset uint64, value []byte) { got += fmt.Sprintf("%d=%q null=%t;", offset, value, value == nil) })
		if got != want || err != nil {
			t.Errorf("%s, header %s: got %s, %v; want %s", what, name, got, err, want)
		}
	}
	for _, name := range captureNames() {
		expect(name, capture(name), "a", `10="1" null=false;`)
		expect(name, capture(name), "n", `13="" null=true;`)
	}
	repeated := testRecord{Headers: [][2][]byte{header("a", "1"), header("a", "2"), header("b", "3")}}
	expect("repeated", batchOf(testRecord{}, repeated), "a", `11="2" null=false;`)
}
