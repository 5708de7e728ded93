package config

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testdoc"
)

const settingsPage = "reference/settings.md"

func TestManualIsCurrent(t *testing.T) {
	for section, text := range renderSections(t) {
		testdoc.Check(t, settingsPage, "internal/config/defaults.toml: "+section, text)
	}
	testdoc.Check(t, settingsPage, "internal/config/keys.go and inert.go", renderIggyKeys())
}

// renderSections returns a table for each section of defaults.toml, and fails unless each key and field is described there once.
func renderSections(t *testing.T) map[string]string {
	pending := map[string]key{}
	for _, k := range table() {
		pending[k.path] = k
	}
	for array, fields := range tables {
		for _, field := range fields {
			pending[array+"[]."+field] = key{path: field}
		}
	}
	sections, section, prefix := map[string]string{}, "", ""
	add := func(header, path, description string, cells ...string) {
		if _, ok := pending[path]; !ok || description == "" {
			t.Errorf("defaults.toml: %s must be a known key, appear once, and have its description in a comment above it", path)
		}
		delete(pending, path)
		if sections[section] == "" {
			sections[section] = header
		}
		sections[section] += testdoc.Row(append(cells, description)...)
	}
	for _, line := range testdoc.Lines(t, "defaults.toml", "#", "") {
		name, value, _ := strings.Cut(line.Text, " = ")
		switch path := prefix + name; {
		case strings.HasPrefix(name, "## "):
			section = strings.TrimPrefix(name, "## ")
		case strings.HasPrefix(name, "["):
			prefix = strings.Trim(name, "[]") + "."
		case strings.HasPrefix(name, "#: "):
			path = strings.TrimPrefix(name, "#: ")
			add(testdoc.Header("Field", "Values", "Description"), path, line.Comment, testdoc.Code(pending[path].path), value)
		case tables[path] == nil:
			takes := testdoc.Escape(pending[path].takes)
			if pending[path].secret {
				takes += " (secret)"
			}
			add(testdoc.Header("Key and variable", "Default", "Values", "Description"), path, line.Comment,
				testdoc.Code(path)+"<br>"+testdoc.Code(OwnName(envName(path))), testdoc.Code(value), takes)
		}
	}
	for path := range pending {
		t.Errorf("defaults.toml does not describe %s", path)
	}
	return sections
}

func renderIggyKeys() string {
	text := testdoc.Header("Key", "Treatment")
	for _, k := range table() {
		for _, old := range k.old {
			text += testdoc.Row(testdoc.Code(old), "Alias of "+testdoc.Code(k.path))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(removed)) {
		text += testdoc.Row(testdoc.Code(path), "Refused: "+removed[path])
	}
	var ignored []string
	for _, path := range slices.Sorted(maps.Keys(inert)) {
		if unsupported[path] != "" || slices.Contains(mustBeFalse, path) {
			text += testdoc.Row(testdoc.Code(path), "Not implemented, so it must be "+testdoc.Code(cmp.Or(inert[path][0], `""`)))
		} else {
			ignored = append(ignored, testdoc.Code(path))
		}
	}
	return text + "\nThese keys have no effect:\n" + strings.Join(ignored, ",\n") + "."
}

// The variables that are not keys have no table with descriptions.
func TestManualHasTheOtherVariables(t *testing.T) {
	page, err := os.ReadFile("../../docs/" + settingsPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range notConfiguration {
		if !strings.Contains(string(page), testdoc.Code(name)) && !strings.Contains(string(page), testdoc.Code(OwnName(name))) {
			t.Errorf("docs/%s does not mention %s", settingsPage, name)
		}
	}
}
