package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
)

func TestUnknownOutcomeIsNotReportedAsFailure(t *testing.T) {
	lost := &client.OutcomeUnknownError{Operation: "PurgeTopic", Cause: &client.LinkError{Op: "dial", Err: io.EOF}}
	var out strings.Builder
	code := fail(&out, nil, core.Failed(lost, "purge topic %s", "s/t"))
	if text := out.String(); code != exitError || strings.Contains(text, "could not") || !strings.Contains(text, "may have taken effect") {
		t.Errorf("exit code %d:\n%s", code, text)
	}
}
