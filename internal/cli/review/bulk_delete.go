package review

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
)

// Deletion is one of several objects that a command deletes.
type Deletion struct {
	Title    string   // such as "topic orders"
	Contents string   // shown before the question
	Effects  []string // on records; see offsets.go
	Doc      core.Deleted
	Run      func() error
}

type BulkDeleteFlags struct {
	DryRun      bool `name:"dry-run" help:"Show what would be deleted."`
	ConfirmFlag `embed:""`
}

// DeleteAll shows the objects, asks once, and deletes each that it can.
func (f BulkDeleteFlags) DeleteAll(inv *core.Invocation, list []Deletion, question string) error {
	for _, d := range list {
		inv.WarnOfEffects(d.Effects)
		if f.DryRun {
			inv.Out.Done(d.Doc, "Would delete %s%s", d.Title, d.Contents)
		} else if f.Asks(inv) {
			_, _ = fmt.Fprintf(inv.Stderr, "  %s\n", output.Escape(d.Title+d.Contents))
		}
	}
	if f.DryRun {
		return nil
	}
	if err := f.Confirm(inv, "%s", question); err != nil {
		return err
	}
	return core.ForEach(inv.Ctx, list, func(d Deletion) error {
		if err := d.Run(); err != nil {
			return err
		}
		d.Doc.Deleted = true
		inv.Out.Done(d.Doc, "Deleted %s", d.Title)
		return nil
	})
}
