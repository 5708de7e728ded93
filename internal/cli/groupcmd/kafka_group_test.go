package groupcmd

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseTopicPartitions(t *testing.T) {
	for list, want := range map[string]string{
		"a":           "[{a []}]",
		"a:0, 1,b,2,": "[{a [0 1]} {b []} {2 []}]",
		"a:0,b:1,a:2": "[{a [0 2]} {b [1]}]",
		"a:0,a":       "[{a []}]",
		"a:":          "[]",
		"a:-1":        "[]",
		"":            "[]",
	} {
		if got, err := parseTopicPartitions([]string{list}); fmt.Sprint(got) != want || (err != nil) != (want == "[]") {
			t.Errorf("%q: %v, %v", list, got, err)
		}
	}
}

func TestParseOffsets(t *testing.T) {
	for text, want := range map[string]string{
		"a 0 5\nb\t1\t6": "[{a 0 5} {b 1 6}]",
		"Topic,Partition,Offset\r\n\"a\",0,5 # saved\r\n\r\n":                                                            "[{a 0 5}]",
		`{"offsets":[{"topic":"a","partition_id":0,"committed_offset":null},{"topic":"a","partition_id":1,"offset":0}]}`: "[{a 1 0}]",
		"a 0 5\ngroup,a,0,5":                     "line 2",
		"a 0 -1":                                 "line 1",
		`{"offsets":[{"topic":"a","offset":1}]}`: "no partition_id",
	} {
		if got, err := parseOffsets([]byte(text)); !strings.Contains(fmt.Sprint(got.positions, err), want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
