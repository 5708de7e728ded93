package clustercmd

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func TestDiagnosisShowsEachNextStepOnce(t *testing.T) {
	cases := []wire.Affected{{NextStep: "seek a"}, {NextStep: "restart"}, {NextStep: "restart"}}
	got := strings.Join(diagnosisLines([]wire.Diagnosis{{Count: 3, Affected: cases}}), "\n")
	if strings.Count(got, "seek a") != 1 || strings.Count(got, "restart") != 1 {
		t.Error(got)
	}
}

func TestSharedNextStepFollowsItsLastCase(t *testing.T) {
	cases := []wire.Affected{{Text: "a", NextStep: "restart"}, {Text: "b", NextStep: "restart"}, {Text: "c"}}
	got := strings.Join(diagnosisLines([]wire.Diagnosis{{Count: 3, Affected: cases}}), "\n")
	if !strings.HasSuffix(got, "  a\n  b\n    Next step: restart\n  c") {
		t.Error(got)
	}
}

func TestHealthCountsCoordinatorsSeparately(t *testing.T) {
	got := partitionList(2, []apijson.NamedPartition{{Topic: "t"}, {Topic: wire.CoordinatorTopic}}, true)
	if got != "1, and 1 coordinator\nt/0\n__consumer_offsets/0" {
		t.Error(got)
	}
}
