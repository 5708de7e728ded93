package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestDiagnosisShowsEachNextStepOnce(t *testing.T) {
	cases := []wire.Affected{{NextStep: "seek a"}, {NextStep: "restart"}, {NextStep: "restart"}}
	got := strings.Join(diagnosisLines([]wire.Diagnosis{{Count: 3, Affected: cases}}), "\n")
	if strings.Count(got, "seek a") != 1 || strings.Count(got, "restart") != 1 {
		t.Error(got)
	}
}
