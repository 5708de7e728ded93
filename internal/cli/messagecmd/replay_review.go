package messagecmd

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/clients/redrive"
)

// review reads the dead letters once to count them. A failed count does not prevent the replay.
func (c *ReplayCmd) review(cluster replayCluster, cfg redrive.Config) error {
	inv := cluster.inv
	n, err := redrive.Count(inv.Ctx, cluster, cfg)
	if err != nil && inv.Ctx.Err() != nil {
		return err
	}
	effects := c.describeEffects(n)
	if err != nil {
		effects = []string{fmt.Sprintf("the replay may send records of %s again, and their number is unknown: %v", c.Path(), err)}
	}
	flag := review.ConfirmFlag{Yes: c.Yes || c.DryRun}
	return flag.AcceptEffects(inv, "Replay them?", effects...)
}

// describeEffects omits the number of records in a dry run, which prints it as its result.
func (c *ReplayCmd) describeEffects(n redrive.Counts) (effects []string) {
	if n.Records > 0 && !c.DryRun {
		effects = append(effects, fmt.Sprintf("this sends %s of %s again", render.Plural(n.Records, "record"), c.Path()))
	}
	if n.Released > 0 {
		effects = append(effects, fmt.Sprintf("the replay removes the invalid deliver-at of %s, for delivery at once",
			render.Plural(n.Released, "record")))
	}
	return effects
}
