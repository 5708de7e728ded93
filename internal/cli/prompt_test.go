package cli

import (
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
)

func TestEveryDeleteAsksForConfirmation(t *testing.T) {
	t.Parallel()
	parser, err := newParser(&grammar{}, Process{})
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range parser.Model.Leaves(false) {
		if (command.Name == "delete" || command.Name == "purge") && core.FlagNamed(command, "yes") == nil {
			t.Errorf("%s has no --yes", core.PathOf(command))
		}
	}
}
