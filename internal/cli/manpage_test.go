package cli

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"
)

func TestManPage(t *testing.T) {
	var page bytes.Buffer
	if err := ManPage(&page, "1.2.3"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		".SS topic (t) create (c) <topic> ", "\nwhippet topic list\n", ".SS message (m) send", `\-\-replica\-id`, "whippet 1.2.3",
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("%q is missing", want)
		}
	}
	if _, err := exec.LookPath("groff"); err != nil {
		t.Skip("groff is not installed")
	}
	groff := exec.CommandContext(t.Context(), "groff", "-man", "-Tutf8", "-ww", "-z")
	groff.Stdin = &page
	if out, err := groff.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("groff: %v\n%s", err, out)
	}
}
