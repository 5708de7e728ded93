package queuecmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

func TestQuotedPreview(t *testing.T) {
	long := strings.Repeat("é", previewRunes)
	for _, c := range []struct {
		start string
		size  int
		want  string
	}{
		{"", 0, `""`},
		{"a\n\x1b[2J\xff\u202e", 10, `"a\n\x1b[2J\xff\u202e"`},
		{long, 96, `"` + long + `"`},
		{long + "x", 97, `"` + long + `"...`},
		{"a", 2, `"a"...`},
	} {
		got := quotedPreview([]byte(c.start), c.size)
		if got != c.want {
			t.Errorf("%q: got %s, want %s", c.start, got, c.want)
		}
	}
}

func TestScheduleOfAnUnavailablePartitionIsUnknown(t *testing.T) {
	q := &wire.QueueStatus{
		Configs:    map[string]string{wire.QueueAllowDelays: "true"},
		Partitions: []wire.QueuePartition{{Activity: wire.QueueActivity{Known: true, Scheduled: 1}}, {Unavailable: true}},
	}
	got := fmt.Sprint(scheduleDetails(core.TimesFor("whippet", false), q))
	if got != "[[Scheduled unknown] [Next due unknown]]" {
		t.Error(got)
	}
}
