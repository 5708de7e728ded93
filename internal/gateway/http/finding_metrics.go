package http

import "github.com/whippetmq/whippet/internal/node/admin/healthcheck"

// findings adds the result of the health check.
func (s series) findings(from *healthcheck.Service) {
	const help = "Cases that `whippet cluster health` reports, as of up to 15 seconds ago. Only the controller has all kinds."
	for _, c := range from.FindingCounts() {
		level := "warning"
		if c.Failure {
			level = "failure"
		}
		s.gauge("whippet_health_findings", help, float64(c.Cases), "finding", string(c.Kind), "level", level)
	}
}
