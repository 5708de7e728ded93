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

func TestCopyKeepsTheOffsetsOfAnExternalGroup(t *testing.T) {
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create s", "topic create s t 2", "message send s t -p 0 a b c", "consumer-group create s t outside",
		"consumer-offset set outside s t 0 2 -k eg", "consumer-offset set 0 s t 1 0 -k eg",
		"consumer copy s t outside kafka --kind external-group --to-kind kafka-group")
	for line, want := range map[string]string{
		"consumer-offset get 0 s t 0 -k eg":       `"stored_offset":2`,
		"consumer-offset get outside s t 1 -k eg": `"stored_offset":0`,
		"consumer-offset get kafka s t 0 -k kg":   `"stored_offset":2`,
		"consumer-offset get kafka s t 1 -k kg":   `"stored_offset":0`,
	} {
		if got := mustRun(t, connect, line+" --json"); !strings.Contains(got, want) {
			t.Errorf("%s: no %s in %s", line, want, got)
		}
	}
	mustRun(t, connect, "consumer-offset delete outside s t 1 -k eg", "consumer copy s t outside single -k eg --to-kind consumer")
	if got := mustRun(t, connect, "consumer-offset get single s t 0 --json"); !strings.Contains(got, `"stored_offset":2`) {
		t.Errorf("the standalone consumer has %s", got)
	}
}
