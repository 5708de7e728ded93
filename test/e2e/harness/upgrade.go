package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// previousRelease is the commit of 0.7.0, the only release from which a running cluster can be upgraded.
const previousRelease = "db26d107"

// PreviousBinary builds the previous release from the git history, unless the environment names its binary.
func PreviousBinary(t *testing.T) string {
	variable := BinaryVariable + "_" + previousRelease
	if path := os.Getenv(variable); path != "" {
		return path
	}
	run := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s\nWithout the git history, set %s to the absolute path of that commit's binary.", args, err, out, variable)
		}
		return strings.TrimSpace(string(out))
	}
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	binary := filepath.Join(dir, "whippet")
	run("git", "-C", run("git", "rev-parse", "--show-toplevel"), "archive", "--output", archive, previousRelease)
	run("tar", "-C", dir, "-xf", archive)
	run("go", "-C", dir, "build", "-trimpath", "-buildvcs=false", "-o", binary, "./cmd/whippet")
	return binary
}

// versionLine is what the metadata leader logs when it has raised the cluster version.
var versionLine = regexp.MustCompile(`(?m)level=INFO msg="[^"]*version[^"]*" version=(\d+)$`)

// LoggedVersion returns the highest cluster version that a node has logged, or 0 before the first.
func (c *Cluster) LoggedVersion() (highest int) {
	for _, n := range c.Nodes() {
		for _, match := range versionLine.FindAllStringSubmatch(n.Log(), -1) {
			version, _ := strconv.Atoi(match[1]) // digits only
			highest = max(highest, version)
		}
	}
	return highest
}
