package architecture

import (
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	gateTable = "test/gate.txt"

	maxServerTestFiles = 30
	maxSuiteFiles      = 65
)

var (
	inTest = []string{
		"README.md", "architecture", "compare", "compat", "conformance", "deploy", "e2e", "gate.txt", "integration", "interop", "simulation",
	}
	suites = []string{"access", "advice", "cluster", "protocol", "services", "storage"}
)

// entriesOf returns the sorted names of the tracked files and directories in a directory.
func entriesOf(t *testing.T, dir string) (names []string) {
	t.Helper()
	for _, file := range tracked(t, dir) {
		name, _, _ := strings.Cut(strings.TrimPrefix(file, dir+"/"), "/")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestTestsFollowTheLayout(t *testing.T) {
	for dir, want := range map[string][]string{"test": inTest, "test/integration": suites} {
		if got := entriesOf(t, dir); !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q: see test/README.md", dir, got, want)
		}
	}
	if n := len(tracked(t, "server/*_test.go")); n > maxServerTestFiles {
		t.Errorf("server has %d test files, more than %d: tests of whole nodes belong in test/integration", n, maxServerTestFiles)
	}
	for _, file := range tracked(t, ".") {
		if path.Base(file) == ".gate" {
			t.Errorf("%s has no effect: use %s", file, gateTable)
		}
	}
}

// A package that has only test files cannot be imported, so no suite depends on another.
func TestSuitesStandAlone(t *testing.T) {
	for _, suite := range suites {
		dir := "test/integration/" + suite
		sources := tracked(t, dir+"/*.go")
		if len(sources) > maxSuiteFiles {
			t.Errorf("%s has %d files, more than %d: add a case to the file of its feature", dir, len(sources), maxSuiteFiles)
		}
		for _, file := range sources {
			if !strings.HasSuffix(file, "_test.go") || path.Dir(file) != dir {
				t.Errorf("%s: what suites share belongs in internal/testkit/fleet", file)
			}
		}
		if !strings.Contains(string(read(t, dir+"/main_test.go")), "goleak.VerifyTestMain(m)") {
			t.Errorf("%s does not check for leaked goroutines", dir)
		}
	}
}

func TestExampleOfFleetIsARealTest(t *testing.T) {
	var example string
	for line := range strings.Lines(string(read(t, "internal/testkit/fleet/doc.go"))) {
		if code, ok := strings.CutPrefix(line, "//\t"); ok {
			example += code
		}
	}
	const file = "test/integration/cluster/node_loss_test.go"
	if !strings.HasPrefix(example, "func Test") || !strings.Contains(string(read(t, file)), example) {
		t.Errorf("%s lacks the example of package fleet:\n%s", file, example)
	}
}

// A misspelled directory or run would have no effect, and tests could stop running unnoticed.
func TestGateMarksAreKnown(t *testing.T) {
	mainRuns := []string{"plain", "processes", "compute", "short", "raceonly", "manual"}
	testFiles := tracked(t, "*_test.go")
	seen := map[string]bool{}
	for line := range strings.Lines(string(read(t, gateTable))) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		dir := fields[0]
		hasTests := dir == "." || slices.ContainsFunc(testFiles, func(file string) bool { return strings.HasPrefix(file, dir+"/") })
		if seen[dir] || !hasTests {
			t.Errorf("%s is listed twice, or has no tests", dir)
		}
		seen[dir] = true
		runs := slices.DeleteFunc(fields[1:], func(run string) bool { return run == "race" || run == "first" })
		if len(runs) != 1 || !slices.Contains(mainRuns, runs[0]) {
			t.Errorf("%s has %q, and needs exactly one of %q", dir, runs, mainRuns)
		}
	}
}

func gatePackages(t *testing.T, runs ...string) []string {
	t.Helper()
	list, err := exec.CommandContext(t.Context(), filepath.Join(root, "tools", "gate"), append([]string{"packages"}, runs...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(list))
}

func TestGateRunsEveryPackage(t *testing.T) {
	automatic := gatePackages(t, "plain", "processes", "compute", "short", "raceonly")
	manual := gatePackages(t, "manual")
	modules := tracked(t, "*/go.mod")
	for _, file := range tracked(t, "*_test.go", ":!*/testdata/*") {
		inOtherModule := slices.ContainsFunc(modules, func(mod string) bool { return strings.HasPrefix(file, path.Dir(mod)+"/") })
		pkg := "./" + path.Dir(file)
		if !inOtherModule && slices.Contains(automatic, pkg) == slices.Contains(manual, pkg) {
			t.Errorf("%s must either run in the gate or be manual", file)
		}
	}
	race := gatePackages(t, "race")
	for pkg, want := range map[string]bool{
		"./server": true, "./test/integration/cluster": true, "./internal/state/metadata": true,
		"./internal/state/share": false, "./test/e2e": false, "./test/simulation/model": false,
	} {
		if slices.Contains(race, pkg) != want {
			t.Errorf("%s under the race detector: want %v", pkg, want)
		}
	}
}

// These words mark a test that skips itself or runs a sample under the race detector, and so needs a run without it.
var dependsOnRace = regexp.MustCompile(`testing\.Short|virtualtime\.|testalloc\.|testrace\.|raceEnabled|fleet\.|//go:build.*(race|synctests)`)

func TestRaceOnlyPackagesSkipNothing(t *testing.T) {
	for _, pkg := range gatePackages(t, "raceonly") {
		for _, file := range tracked(t, ":(glob)"+path.Join(pkg, "*_test.go")) {
			if word := dependsOnRace.Find(read(t, file)); word != nil {
				t.Errorf("%s uses %s: remove %s from the packages that are raceonly in %s", file, word, pkg, gateTable)
			}
		}
	}
}
