package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

const (
	noticesName    = "THIRD_PARTY_NOTICES"
	noticesPreface = "Whippet contains the libraries below. It also contains Go's runtime and standard library, whose license is that of\n" +
		"golang.org/x/sys.\n"
)

// notices joins the files that go-licenses has saved for a platform. That tool can skip libraries and still succeed, so every module in
// the program must have a file.
func (b *build) notices(platform string, program []byte) ([]byte, error) {
	modules, err := b.modules(program)
	if err != nil {
		return nil, fmt.Errorf("the program for %s: %w", platform, err)
	}
	dir := platform + "/licenses"
	text := bytes.NewBufferString(noticesPreface)
	err = fs.WalkDir(b.programs, dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		name := strings.TrimPrefix(path, dir+"/")
		modules = slices.DeleteFunc(modules, func(module string) bool { return strings.HasPrefix(name, module+"/") })
		data, err := fs.ReadFile(b.programs, path)
		fmt.Fprintf(text, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), name, bytes.TrimRight(data, "\n"))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("the output of go-licenses: %w", err)
	}
	if len(modules) > 0 {
		return nil, fmt.Errorf("%s has no license for %s", dir, strings.Join(modules, ", "))
	}
	return text.Bytes(), nil
}

// modulesOf lists the libraries that the linker has recorded in a program.
func modulesOf(program []byte) (paths []string, _ error) {
	info, err := buildinfo.Read(bytes.NewReader(program))
	if err != nil {
		return nil, err
	}
	for _, module := range info.Deps {
		paths = append(paths, module.Path)
	}
	return paths, nil
}
