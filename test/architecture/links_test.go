package architecture

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	link       = regexp.MustCompile(`\[([^\]]*)\]\(([^)\s]+)\)`)
	notInSlug  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	manualPath = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/[\w./-]*\w(?:#[\w-]+)?)`)
	testName   = regexp.MustCompile(`\bTest[A-Z]\w*…?`)
)

// TestLinksLead follows the links of all pages to files of the repository. One that is named like a test leads to that test.
func TestLinksLead(t *testing.T) {
	checked := 0
	for _, page := range tracked(t, "*.md") {
		for _, m := range link.FindAllStringSubmatch(withoutCodeBlocks(read(t, page)), -1) {
			name, target := m[1], path.Join(path.Dir(page), m[2])
			if strings.Contains(m[2], "://") {
				continue
			}
			if strings.HasPrefix(m[2], "#") {
				target = page + m[2]
			}
			checked++
			if content, err := follow(os.DirFS(root), target); err != nil {
				t.Errorf("%s: link to %s: %v", page, m[2], err)
			} else if name != "" && testName.FindString(name) == name && !strings.Contains(content, "func "+name+"(") {
				t.Errorf("%s: there is no %s in %s", page, name, target)
			}
		}
	}
	if checked < 50 {
		t.Errorf("%d links found: this test looks in the wrong place", checked)
	}
}

// TestPathsOfTheManualLead covers code, comments, messages, scripts and deployment files.
func TestPathsOfTheManualLead(t *testing.T) {
	for _, file := range tracked(t, ":!*.md", ":!test/compat/testdata") {
		for _, target := range manualPaths(string(read(t, file))) {
			if _, err := follow(os.DirFS(root), target); err != nil {
				t.Errorf("%s names %s: %v", file, target, err)
			}
		}
	}
}

// TestInternalsNameExistingTests also accepts a prefix that ends with an ellipsis. The page on Kafka names the tests of other projects.
func TestInternalsNameExistingTests(t *testing.T) {
	var declared strings.Builder
	for _, file := range tracked(t, "*_test.go") {
		for line := range strings.Lines(string(read(t, file))) {
			if strings.HasPrefix(line, "func Test") {
				declared.WriteString(line)
			}
		}
	}
	for _, page := range tracked(t, "docs/internals/*.md", ":!docs/internals/kafka.md") {
		for _, name := range testName.FindAllString(string(read(t, page)), -1) {
			if !strings.Contains(declared.String(), strings.TrimSuffix("func "+name+"(", "…(")) {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
}

func TestBrokenLinksAreReported(t *testing.T) {
	pages := fstest.MapFS{"a/page": {Data: []byte("# Kafka's `a.b_c`\n## Limits\n```sh\n# comment\n```\n## Limits\n")}}
	for target, leads := range map[string]bool{
		"a": true, "a/page": true, "a/page#kafkas-ab_c": true, "a/page#limits": true, "a/page#limits-1": true,
		"b": false, "../a": false, "a#limits": false, "a/page#comment": false, "a/page#limits-2": false,
	} {
		if _, err := follow(pages, target); (err == nil) != leads {
			t.Errorf("%s: %v", target, err)
		}
	}
}

// follow returns the file at a path with an optional anchor. A directory is empty.
func follow(repository fs.FS, target string) (string, error) {
	file, anchor, _ := strings.Cut(target, "#")
	if _, err := fs.Stat(repository, file); err != nil {
		return "", err
	}
	content, _ := fs.ReadFile(repository, file)
	if anchor != "" && !slices.Contains(anchors(content), anchor) {
		return "", fmt.Errorf("%s has no such heading", file)
	}
	return string(content), nil
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(page []byte) (names []string) {
	for line := range strings.Lines(withoutCodeBlocks(page)) {
		if marks, title, _ := strings.Cut(line, " "); marks != "" && strings.Trim(marks, "#") == "" {
			slug := strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
			name := slug
			for i := 1; slices.Contains(names, name); i++ {
				name = fmt.Sprint(slug, "-", i)
			}
			names = append(names, name)
		}
	}
	return names
}

func withoutCodeBlocks(page []byte) string {
	var prose strings.Builder
	inBlock := false
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inBlock = !inBlock
		} else if !inBlock {
			prose.WriteString(line)
		}
	}
	return prose.String()
}

func manualPaths(text string) (paths []string) {
	for line := range strings.Lines(text) {
		if strings.Contains(line, "docs/") { // much faster than the pattern
			for _, m := range manualPath.FindAllStringSubmatch(line, -1) {
				paths = append(paths, m[1])
			}
		}
	}
	return paths
}

// tracked lists the files in Git that match the patterns.
func tracked(t *testing.T, patterns ...string) []string {
	t.Helper()
	list, err := exec.CommandContext(t.Context(), "git", append([]string{"-C", root, "ls-files", "-z", "--"}, patterns...)...).Output()
	if err != nil || len(list) == 0 {
		t.Fatalf("no files match %q: %v", patterns, err)
	}
	return strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00")
}
