package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestFactorTwoIsWarnedOfUntilOneCommandRaisesIt(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.StartCluster(t, 3).ConnectionString()
	mustRun(t, connect, "stream create s")
	for line, warns := range map[string]bool{
		"topic create a -r 2": true, "topic create s b 1 --replication-factor 2": true, "topic create one -r 1": false, "topic create c": false,
	} {
		if out := mustRun(t, connect, line); strings.Contains(out, topicconfig.RaiseFactors) != warns {
			t.Errorf("%s: %s", line, out)
		}
	}
	if _, out := runLine(t.Context(), connect, "cluster health"); !strings.Contains(out, "2 topics have replication factor 2 (a, s.b)") {
		t.Errorf("before: %s", out)
	}
	if out := mustRun(t, connect, strings.TrimPrefix(topicconfig.RaiseFactors, "whippet ")); strings.Count(out, "factor is 3 now") != 2 {
		t.Errorf("the remedy: %s", out)
	}
	if _, out := runLine(t.Context(), connect, "cluster health"); strings.Contains(out, "factor 2") {
		t.Errorf("afterwards: %s", out)
	}
	if out := mustRun(t, connect, "topic alter-config c --replication-factor 2"); !strings.Contains(out, topicconfig.RaiseFactors) {
		t.Errorf("lowering: %s", out)
	}
	for _, flags := range []string{"--from-factor 2", "a --from-factor 2 --replication-factor 3"} {
		if code, out := runLine(t.Context(), connect, "topic alter-config "+flags); code != exitUsage {
			t.Errorf("%s: exit code %d\n%s", flags, code, out)
		}
	}
}
