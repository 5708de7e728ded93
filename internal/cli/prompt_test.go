package cli

import "testing"

func TestEveryDeleteAsksForConfirmation(t *testing.T) {
	t.Parallel()
	parser, err := newParser(&grammar{}, Process{})
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range parser.Model.Leaves(false) {
		if (command.Name == "delete" || command.Name == "purge") && flagNamed(command, "yes") == nil {
			t.Errorf("%s has no --yes", pathOf(command))
		}
	}
}
