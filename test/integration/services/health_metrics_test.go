package services

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func TestMetricsCountTheFindings(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		await := func(want float64, nodes []int, labels ...string) {
			f.T.Helper()
			f.Await(labels[0], func() bool {
				return slices.Equal(scrapeNodes(f, nodes...).values("whippet_health_findings", labels...), []float64{want})
			})
		}
		foundWithMetrics(f)
		await(0, []int{1, 2, 3}, `finding="node_down"`, `level="failure"`)
		await(0, []int{1, 2, 3}, `finding="group_stuck"`, `level="warning"`)
		f.Kill(1)
		await(1, []int{2, 3}, `finding="node_down"`)
		f.Kill(2)
		await(1, []int{3}, `finding="no_controller"`)
		await(1, []int{3}, `level="failure"`) // its view of the other nodes may be wrong
	})
}
