package topicconfig

import "testing"

func TestInheritedFlushLimitsAreCopiedOnlyIfTheyFlushEachWrite(t *testing.T) {
	for _, c := range []struct {
		name   string
		config Foreign
		copied bool
	}{
		{"flush.messages", Foreign{Value: "10000"}, false},
		{"flush.ms", Foreign{Value: "1000"}, false},
		{"flush.messages", Foreign{Value: "1"}, true}, // also what a persisted topic reports
		{"flush.ms", Foreign{Value: "0"}, true},
		{"flush.ms", Foreign{Value: "1000", Explicit: true}, true},
	} {
		if _, copied := copiedValues(map[string]Foreign{c.name: c.config})[c.name]; copied != c.copied {
			t.Errorf("%s %+v: copied is %t", c.name, c.config, copied)
		}
	}
}
