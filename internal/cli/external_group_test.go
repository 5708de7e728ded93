package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

func TestOffsetOfExternalGroup(t *testing.T) {
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s", "topic create s t 1", "consumer-offset set 7 s t 0 4711 --kind external-group --by name")
	if got := mustRun(t, connect, "consumer-offset get 7 s t 0 -k eg"); !strings.Contains(got, "4711") {
		t.Errorf("the stored offset is not shown:\n%s", got)
	}
	for _, line := range []string{"consumer list s t", "consumer lag"} {
		if got := mustRun(t, connect, line); !strings.Contains(got, "external-group") {
			t.Errorf("%s does not show the group:\n%s", line, got)
		}
	}
	if code, out := runLine(t.Context(), connect, "consumer-offset get 7 s t 0 --by name"); code != exitError {
		t.Errorf("a consumer of the same name: exit code %d\n%s", code, out)
	}
	mustRun(t, connect, "consumer-offset delete 7 s t 0 -k eg")
	if code, out := runLine(t.Context(), connect, "consumer-offset get 7 s t 0 -k eg --by name"); code != exitError {
		t.Errorf("after the deletion: exit code %d\n%s", code, out)
	}
}
