package architecture

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// files gives the paths of all files of the module with an ending, relative to root.
func files(t *testing.T, ending string) []string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			if n := d.Name(); p != root && (strings.HasPrefix(n, ".") || n == "target" || n == "node_modules" || n == "dist" || n == "bin") {
				return fs.SkipDir
			}
		case strings.HasSuffix(p, ending):
			rel, err := filepath.Rel(root, p)
			out = append(out, filepath.ToSlash(rel))
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(out) < 10 {
		t.Fatalf("%d files with %s found: this test looks in the wrong place", len(out), ending)
	}
	return out
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// tokens calls f with each token of a Go file that passes the filter, and the line where it begins.
func tokens(t *testing.T, file string, src []byte, kind token.Token, f func(line int, text string)) {
	t.Helper()
	var s scanner.Scanner
	set := token.NewFileSet()
	s.Init(set.AddFile(file, -1, len(src)), src, nil, scanner.ScanComments)
	for {
		pos, tok, text := s.Scan()
		if tok == token.EOF {
			return
		}
		if tok == kind {
			f(set.Position(pos).Line, text)
		}
	}
}

var (
	// named is a file as a text names it; a star stands for a part of a name.
	named = regexp.MustCompile(`[\w*./-]*\w\.(?:md|go)\b`)
	// numbered is a place in a text that is named by its number or its heading alone, which may be anybody's.
	numbered = regexp.MustCompile(`\b[A-Z]\.?[0-9]{1,2}\b(?:\.[0-9]+)?|\b(?:part|section|chapter) (?:[A-Z]|[0-9]+)\b|§|\([a-z]+, "[A-Z]`)
	// plain are words that only look like one, standard are texts that everybody can open.
	plain    = regexp.MustCompile(`^(?:P[0-9]{2}|S3|H2)$`)
	standard = regexp.MustCompile(`\bRFC [0-9]+(?:,? (?:section|appendix))? ?[A-Z0-9.]*`)
)

// TestCommentsCiteWhatIsThere checks that a reader can open what a comment refers to.
func TestCommentsCiteWhatIsThere(t *testing.T) {
	all := append(files(t, ".md"), files(t, ".go")...)
	there := func(from, name string) bool {
		name = strings.TrimPrefix(name, "./")
		for strings.HasPrefix(name, "../") {
			name = name[3:]
		}
		ends := strings.Count(name, "/") + 1
		return slices.ContainsFunc(all, func(f string) bool {
			parts := strings.Split(f, "/")
			ok, err := path.Match(name, path.Join(parts[max(0, len(parts)-ends):]...))
			return ok && err == nil
		})
	}
	for _, file := range all {
		src := read(t, file)
		if strings.HasSuffix(file, ".md") {
			for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(string(src), -1) {
				name := named.FindString(m[1])
				if !strings.Contains(name, "/") && strings.HasPrefix(file, "docs/") {
					continue // a file that the reader is to make
				}
				if name != "" && name == m[1] && !there(file, name) {
					t.Errorf("%s names %s, which is not there", file, name)
				}
			}
			continue
		}
		// What tests are called by may be said beside them.
		code := ""
		tokens(t, file, src, token.COMMENT, func(line int, text string) {
			for _, name := range named.FindAllString(text, -1) {
				if !there(file, name) {
					t.Errorf("%s:%d cites %s, which is not there", file, line, name)
				}
			}
			for _, place := range numbered.FindAllString(standard.ReplaceAllString(text, ""), -1) {
				if plain.MatchString(place) {
					continue
				}
				if code == "" {
					code = identifiers(t, path.Dir(file))
				}
				if !strings.Contains(code, strings.ToLower(place)) {
					t.Errorf("%s:%d cites %q: say what is meant, or link to a file of the repository", file, line, place)
				}
			}
		})
	}
}

// identifiers are the names in the code of a directory, in lower case.
func identifiers(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	for _, file := range files(t, ".go") {
		if path.Dir(file) == dir {
			tokens(t, file, read(t, file), token.IDENT, func(_ int, name string) { b.WriteString(strings.ToLower(name) + " ") })
		}
	}
	return b.String()
}

// widest is how many characters a line of Go may have; a tab is one.
const widest = 140

var generated = regexp.MustCompile(`(?m)^// Code generated .* DO NOT EDIT\.$`)

// TestLinesFitAScreen leaves out the texts between backquotes: a line of those cannot be broken.
func TestLinesFitAScreen(t *testing.T) {
	for _, file := range files(t, ".go") {
		src := read(t, file)
		if generated.Match(src) {
			continue
		}
		text := map[int]bool{}
		tokens(t, file, src, token.STRING, func(line int, s string) {
			if s[0] == '`' {
				for i := range strings.Count(s, "\n") + 1 {
					text[line+i] = true
				}
			}
		})
		for i, line := range strings.Split(string(src), "\n") {
			if n := utf8.RuneCountInString(line); n > widest && !text[i+1] {
				t.Errorf("%s:%d has %d characters; %d fit", file, i+1, n, widest)
			}
		}
	}
}
