package cli

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/ops/backup"
)

type backupPruneCmd struct {
	backupPlace `embed:""`
	Backups     []string `arg:"" optional:"" name:"backup" help:"IDs of backups to delete, even if they are the newest."`
	Keep        *int     `name:"keep" placeholder:"N" help:"Keep the newest N backups of each cluster."`
	KeepWithin  *string  `name:"keep-within" placeholder:"DURATION" help:"Keep the backups up to this age, such as 30d, and the newest of each cluster."`
	DryRun      bool     `name:"dry-run" aliases:"dry" help:"List the backups that would be deleted."`
	Force       bool     `name:"force" help:"Prune although a release before 0.6.0 may be creating a backup, which could then lack files."`
	confirmFlag `embed:""`
}

type pruneView struct {
	DryRun bool     `json:"dry_run"`
	Pruned []string `json:"pruned"`
	Kept   int      `json:"kept_count"`
	Size   int64    `json:"size"`
}

// ambiguousMinutes finds the unit m, which means months in other backup tools.
var ambiguousMinutes = regexp.MustCompile(`\d\s*m($|[^a-zA-Z])`)

func (c *backupPruneCmd) policy() (backup.Policy, error) {
	policy := backup.Policy{IDs: c.Backups}
	if c.Keep == nil && c.KeepWithin == nil && len(c.Backups) == 0 {
		return policy, badUsage("specify what to keep with --keep or --keep-within, or the IDs of the backups to delete")
	}
	if c.Keep != nil {
		policy.Keep = *c.Keep
		if policy.Keep < 1 {
			return policy, badUsage("--keep must be at least 1; to delete the newest backup, specify its ID")
		}
	}
	if c.KeepWithin != nil {
		if ambiguousMinutes.MatchString(*c.KeepWithin) {
			return policy, badUsage("--keep-within %q is ambiguous: write min for minutes, or use days, such as 180d", *c.KeepWithin)
		}
		micros, err := units.ParseDuration(*c.KeepWithin)
		if err != nil || micros == 0 {
			return policy, badUsage("--keep-within %q must be a positive duration, such as 30d", *c.KeepWithin)
		}
		policy.KeepWithin = time.Duration(min(micros, math.MaxInt64/1000)) * time.Microsecond
	}
	return policy, nil
}

// Run deletes backups, and the files that no other backup needs.
func (c *backupPruneCmd) Run(inv *invocation) error {
	policy, err := c.policy()
	if err != nil {
		return err
	}
	v, err := c.vault(inv)
	if err != nil {
		return err
	}
	report := inv.newProgressLine()
	plan, err := backup.PlanPrune(inv.ctx, v, backup.PruneOptions{
		Policy: policy, Force: c.Force, Progress: func(activity string, done, total int) { report("%s: %d of %d", activity, done, total) },
	})
	if err != nil {
		return nothingChanged(failed(err, "prune %s", v.Store))
	}
	view := pruneView{DryRun: c.DryRun, Pruned: []string{}, Kept: plan.Kept, Size: plan.Bytes}
	for _, m := range plan.Backups {
		view.Pruned = append(view.Pruned, m.ID)
		inv.out.Line("- %s (%s, %s old)", m.ID, plural(m.Messages, "record"), ageOfBackup(m))
	}
	for _, note := range plan.Notes {
		inv.warn("%s", note)
	}
	count := plural(uint64(len(plan.Backups)), "backup")
	kept := uint64(plan.Kept)
	switch {
	case len(plan.Backups) == 0:
		inv.out.Done(view, "Nothing to prune; keeping %s", plural(kept, "backup"))
		return nil
	case c.DryRun:
		inv.out.Done(view, "Would delete %s (%s) and keep %d", count, units.Size(uint64(plan.Bytes)), kept)
		return nil
	}
	if err := c.confirm(inv, "Delete %s (%s) and keep %d?", count, units.Size(uint64(plan.Bytes)), kept); err != nil {
		return err
	}
	result, err := plan.Run(inv.ctx)
	if errors.Is(err, backup.ErrOlderBackup) {
		const advice = "Upgrade whippet wherever it creates backups. If none is running, add --force."
		return &advisedError{failed(err, "prune %s", v.Store).Error(), advice}
	}
	if err != nil {
		return failed(err, "prune %s", v.Store)
	}
	if result.Held > 0 {
		inv.warn("keeping %s for a backup that may be unfinished; a later prune completes the deletion", plural(uint64(result.Held), "file"))
	}
	view.Size = result.Bytes
	inv.out.Done(view, "Deleted %s (%s) and kept %d", count, units.Size(uint64(result.Bytes)), kept)
	return nil
}

func ageOfBackup(m *backup.Manifest) string {
	switch age := max(0, time.Since(m.Began)); {
	case age < 2*time.Minute:
		return plural(uint64(age/time.Second), "second")
	case age < 2*time.Hour:
		return plural(uint64(age/time.Minute), "minute")
	case age < 48*time.Hour:
		return plural(uint64(age/time.Hour), "hour")
	default:
		return fmt.Sprintf("%d days", age/(24*time.Hour))
	}
}
