package http

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The page is whole: each module that one imports is there, in the same layer or a lower one, and loaded with the page.
// It asks no other host for anything, and makes no markup of text.
func TestConsoleIsWhole(t *testing.T) {
	t.Parallel()
	files, err := readConsole()
	if err != nil || len(files) < 5 {
		t.Fatal(len(files), err)
	}
	page := string(files["index.html"].plain)
	foreign := regexp.MustCompile(`https?://[a-z][^'"\s]*`)
	imports := regexp.MustCompile(`(?:from |import\()'(\.[^']+)'`)
	layer := func(name string) int { return slices.Index([]string{"lib", "widgets", "pages", "."}, path.Dir(name)) }
	for name, file := range files {
		text := string(file.plain)
		for _, m := range foreign.FindAllString(text, -1) {
			if m != "http://www.w3.org/2000/svg" {
				t.Errorf("%s: %s", name, m)
			}
		}
		for _, word := range []string{"innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval("} {
			if strings.Contains(text, word) {
				t.Errorf("%s uses %s", name, word)
			}
		}
		if strings.HasSuffix(name, ".js") && !strings.Contains(page, `"`+name+`"`) {
			t.Errorf("index.html does not load %s", name)
		}
		for _, m := range imports.FindAllStringSubmatch(text, -1) {
			target := path.Join(path.Dir(name), m[1])
			if files[target] == nil {
				t.Errorf("%s imports %s, which does not exist", name, target)
			} else if layer(target) > layer(name) {
				t.Errorf("%s imports %s from a higher layer", name, target)
			}
		}
	}
}
