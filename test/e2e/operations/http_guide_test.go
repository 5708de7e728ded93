package operations

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

// TestHTTPGuide runs the sh blocks of docs/http.md in one shell against a node. Their output must equal the page's json blocks.
func TestHTTPGuide(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"sh", "curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	page, err := os.ReadFile("../../../docs/http.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string]string{} // concatenated, by language
	for _, block := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		blocks[block[1]] += block[2]
	}
	script, ok := strings.CutPrefix(blocks["sh"], "API=http://127.0.0.1:3000\n")
	if !ok || blocks["json"] == "" {
		t.Fatal("the page must set API first, and show the output of its commands")
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Env = append(os.Environ(), "API="+whippettest.Start(t).URL(), "no_proxy=*")
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != blocks["json"] {
		t.Errorf("error: %v\noutput:\n%s\nthe page shows:\n%s", err, out, blocks["json"])
	}
}
