package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
)

// applyCmd makes a cluster match a file. Package apply has the format and the planner.
type applyCmd struct {
	File          string `arg:"" name:"file" help:"TOML file, or - for standard input."`
	DryRun        bool   `name:"dry-run" help:"Show the plan, and change nothing."`
	PruneACLs     bool   `name:"prune-acls" help:"Remove the allow ACLs of the file's users and groups that it does not list."`
	AllowDeletion bool   `name:"allow-deletion" help:"Allow changes that delete records, such as a shorter retention. Without it, a terminal asks and a script fails. With it, nothing is asked."`
	Yes           bool   `name:"yes" short:"y" help:"Do not ask for confirmation, unless the plan deletes records."`
}

// Help gives the guarantees and the exit codes.
func (*applyCmd) Help() string {
	return "It creates what is missing, and sets the listed configs and quotas. It deletes no topic, queue or user, and can be repeated. " +
		"The exit code is 0 on success, 1 if a dry run finds a difference, and 2 after an error or a conflict. See docs/apply.md for the format."
}

// Run reads the file, and applies it.
func (c *applyCmd) Run(inv *invocation) error {
	file, err := c.load(inv)
	if err != nil {
		return err
	}
	return c.apply(inv, file)
}

func (c *applyCmd) load(inv *invocation) (*apply.File, error) {
	name := c.File
	read := textfile.Read
	if c.File == "-" {
		name = "standard input"
		read = func(name string) ([]byte, error) { return textfile.ReadFrom(inv.stdin, name) }
	}
	text, err := read(name)
	if err != nil {
		return nil, err
	}
	file, err := apply.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return file, nil
}

// applier is one run of apply.
type applier struct {
	*invocation

	dir       string                           // of the file; relative paths in it begin there
	pins      pinSet                           // of the objects that the plan has shown
	passwords map[string]string                // of the users to create
	report    func(format string, args ...any) // prints progress
}

// applyView is the document of a run.
type applyView struct {
	DryRun    bool       `json:"dry_run"`
	Steps     []stepView `json:"steps"`
	Conflicts []string   `json:"conflicts,omitempty"`
	Unlisted  []string   `json:"unlisted,omitempty"`
	Others    []string   `json:"unlisted_others,omitempty"`
	Warnings  []string   `json:"warnings,omitempty"`
	Problems  []string   `json:"problems,omitempty"`
}

type stepView struct {
	apply.Step

	ACLs []apijson.ACL `json:"acls,omitempty"`
	// Deletes says, by topic, which records the step would delete.
	Deletes map[string]string `json:"deletes,omitempty"`
	// Effects say which records the step would repeat, skip or release.
	Effects []string `json:"effects,omitempty"`
	Done    bool     `json:"done"`
}

// apply changes nothing until the whole plan has been checked and accepted.
func (c *applyCmd) apply(inv *invocation, file *apply.File) error {
	if _, err := inv.connect(); err != nil {
		return err
	}
	a := &applier{invocation: inv, dir: filepath.Dir(c.File), pins: pinSet{}, passwords: map[string]string{}, report: inv.newProgressLine()}
	state, err := a.readState(file)
	if err != nil {
		return nothingChanged(err)
	}
	a.readOthers(file, state, c.PruneACLs)
	plan := apply.NewPlan(file, state, c.PruneACLs)
	steps, err := a.checkSteps(plan.Steps)
	if err != nil {
		return nothingChanged(err)
	}
	a.addEffects(steps, file, state)
	view := &applyView{c.DryRun, steps, plan.Conflicts, plan.Unlisted, plan.Others, plan.Warnings, plan.Problems}
	defer inv.out.Document(view)
	deletes := a.printPlan(view)
	changes := plural(uint64(plan.Changes()), "change")
	switch {
	case inv.out.Err() != nil:
		return inv.out.Err()
	case len(plan.Conflicts) > 0:
		return errors.New("the file conflicts with the cluster, so nothing was changed:\n  " + strings.Join(plan.Conflicts, "\n  "))
	case len(steps) == 0 && len(plan.Problems) > 0:
		inv.out.Line(`The file has no changes, but the cluster has %s: see "whippet cluster health".`,
			plural(uint64(len(plan.Problems)), "problem"))
		return inv.out.Err()
	case len(steps) == 0:
		inv.out.Line("The cluster matches the file.")
		return nil
	case c.DryRun:
		inv.out.Line("Would apply %s.", changes)
		return cmp.Or(inv.out.Err(), errNegative)
	case deletes && !c.AllowDeletion && !inv.attended(): // unlike a command that someone types, a typo in a file runs unattended
		return &advisedError{"the plan deletes records, so nothing was changed", `To accept that, run "whippet apply" with --allow-deletion.`}
	case deletes:
		if err := (confirmFlag{Yes: c.AllowDeletion}).confirm(inv, "Apply the plan, and delete these records?"); err != nil {
			return err
		}
	case slices.ContainsFunc(steps, func(s stepView) bool { return len(s.Effects) > 0 }):
		err = confirmFlag{Yes: c.Yes || c.AllowDeletion}.confirmChange(inv, "Apply the plan?")
		if err != nil {
			return err
		}
	}
	if err := a.executeSteps(steps, plan.Changes()); err != nil {
		return err
	}
	if len(file.Queues)+len(file.Principals()) > 0 { // a repair may have failed, or an ACL may have stopped a queue
		problems, _ := inv.deadLetterProblems()
		inv.warnOfDeadLetters(problems)
	}
	inv.out.Line("Applied %s.", changes)
	return nil
}

// printPlan reports whether a step deletes records.
func (a *applier) printPlan(v *applyView) (deletes bool) {
	for _, s := range v.Steps {
		for _, line := range s.Lines() {
			a.out.Line("%s", line)
		}
		for _, loss := range setAll(s.Deletes) {
			a.warnAlways("topic %s: %s", loss.Name, loss.Value)
			deletes = true
		}
		a.warnOfEffects(s.Effects)
		for _, config := range setAll(s.Set) {
			a.warnOfTinyRetention(config.Name + "=" + config.Value)
		}
		a.warnOfLowQuotas(s.Quotas)
	}
	for _, text := range slices.Concat(v.Unlisted, v.Others) {
		a.out.Line("keep unlisted %s", text)
	}
	for _, text := range v.Warnings {
		a.warn("%s", text)
	}
	for _, text := range v.Problems {
		a.warnAlways("%s", text)
	}
	return deletes
}

func nothingChanged(err error) error { return fmt.Errorf("%w; nothing was changed", err) }

func (a *applier) progress(activity string, done, total int) {
	a.report("%s: %d of %d", activity, done, total)
}
