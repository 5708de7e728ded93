// Package testbin builds the programs that tests run as processes.
//
// Programs are kept in bin/test of the repository and shared by all test packages. The go command relinks one only when its sources have
// changed.
package testbin

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/lockedfile"
)

const module = "github.com/whippetmq/whippet"

// buildTimeout allows for compiling all dependencies on a busy machine.
const buildTimeout = 10 * time.Minute

// builds maps a program's file name to the function that builds it once per process.
var builds sync.Map

// Variant of a program. The zero value is the program as it is released, except that it hashes new passwords cheaply: the real hashes
// are most of the CPU time that a short-lived node takes.
type Variant struct {
	// Name tells its file from those of other variants. It must be set if Set is.
	Name string
	// Set assigns a string variable when the program is linked: "internal/base/clock.name=value".
	Set  string
	Race bool
	// Release keeps the real cost of password hashes.
	Release bool
}

// Whippet returns the path of the whippet binary.
func Whippet() (string, error) { return Build("cmd/whippet") }

// Build returns the path of the program in dir, which is relative to the module's root. It is safe for concurrent use, also by several
// processes. Callers must not modify the file.
func Build(dir string) (string, error) { return Variant{}.Build(dir) }

// Build is the function [Build] for a variant.
func (v Variant) Build(dir string) (string, error) {
	name := path.Base(dir)
	if v.Name != "" {
		name += "-" + v.Name
	}
	if v.Race {
		name += "-race"
	}
	if v.Release {
		name += "-release"
	}
	once, _ := builds.LoadOrStore(name, sync.OnceValues(func() (string, error) { return v.build(dir, name) }))
	return once.(func() (string, error))()
}

var moduleRoot = sync.OnceValues(func() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), buildTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	return strings.TrimSpace(string(out)), err
})

func (v Variant) build(dir, name string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), buildTimeout)
	defer cancel()
	root, err := moduleRoot()
	if err != nil {
		return "", fmt.Errorf("find the module's directory: %w", err)
	}
	program := filepath.Join(root, "bin", "test", name)
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return "", err
	}
	unlock, err := lockedfile.MutexAt(program + ".lock").Lock() // its holder is bounded by buildTimeout
	if err != nil {
		return "", err
	}
	defer unlock()

	// These are the settings of a release build, so both use the same entries of the build cache.
	link := "-ldflags=-s -w"
	if !v.Release {
		link += " -X " + module + "/server.cheapHashes=yes"
	}
	if v.Set != "" {
		link += " -X " + module + "/" + v.Set
	}
	race := "-race=" + strconv.FormatBool(v.Race)
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-gcflags=all=-dwarf=false", race, link, "-o", program)
	cmd.Dir = filepath.Join(root, dir)          // some examples are modules of their own
	cmd.Env = append(cmd.Environ(), "GOGC=800") // links faster
	if !v.Race {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=0")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", dir, err, out)
	}
	return program, nil
}
