package backup

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
)

func TestRestoreStepSurvivesLostReplies(t *testing.T) {
	for lost, want := range map[int]error{2: nil, 100: client.ErrOutcomeUnknown} {
		err := untilAgreed(t.Context(), func() error {
			if lost--; lost < 0 {
				return nil
			}
			return &client.OutcomeUnknownError{Operation: "CreateACLs"}
		})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
