package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestPatternDeletesOnlyWhatItShowed(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "topic create orders")
	for kind, create := range map[string]string{"topic": "topic create ", "group": "group seek --to start -t orders "} {
		mustRun(t, connect, create+"t1", create+"t2", create+"t3")
		question, answer := askOnTerminal(t, connect, kind+" delete --regex t.")
		if !strings.Contains(question, kind+" t3") || !strings.Contains(question, "Delete 3 "+kind+"s") {
			t.Errorf("the question is %s", question)
		}
		mustRun(t, connect, kind+" delete t2", create+"t2", create+"t4")
		result, left := answer("y"), mustRun(t, connect, kind+" list -r t. -l list")
		if strings.Count(left, "\n") != 2 || !strings.Contains(left, "t2|") || !strings.Contains(left, "t4|") {
			t.Errorf("%s\nleaves\n%s", result, left)
		}
	}
}
