package http

import (
	"fmt"
	"net/http"

	"github.com/whippetmq/whippet/internal/node/admin/actioncheck"
)

// maxActionChecks bounds the work of one request: a check may visit every topic.
const maxActionChecks = 100

// allowedActions tells the caller which actions it may perform.
func allowedActions(c *call) error {
	var b struct {
		Checks []actioncheck.ActionCheck `json:"checks"`
	}
	c.refuseUnknown()
	if c.body(&b, "checks"); len(b.Checks) > maxActionChecks {
		c.unprocessable("checks", fmt.Sprintf("must have at most %d entries", maxActionChecks))
	}
	if c.err != nil {
		return c.err
	}
	access, err := c.access()
	if err != nil {
		return err
	}
	allowed, err := c.g.cfg.Admin.Actions.AllowedActions(c.r.Context(), access, b.Checks)
	if err != nil {
		return &unreadable{http.StatusUnprocessableEntity, err.Error()}
	}
	return c.json(struct {
		Allowed []bool `json:"allowed"`
	}{allowed})
}
