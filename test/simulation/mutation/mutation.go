// Package mutation compiles tests against source files that contain planted bugs, and against a deterministic runtime. It uses the go
// command's overlays, so the files on disk stay as they are and the product needs no switches.
//
// Its own tests plant known bugs, and check that the simulation of the whole product finds each (docs/internals/simulation.md).
package mutation

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Overlay maps absolute paths to the text that the compiler gets for them. A path need not exist.
type Overlay map[string]string

// Replace substitutes text that must occur exactly once in a file, as earlier substitutions have left it.
func (o Overlay) Replace(file, old, replacement string) error {
	path, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	text, changed := o[path]
	if !changed {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text = string(content)
	}
	if n := strings.Count(text, old); n != 1 {
		return fmt.Errorf("%s must contain this text once, and contains it %d times:\n%s", file, n, old)
	}
	o[path] = strings.Replace(text, old, replacement, 1)
	return nil
}

// Build compiles the tests of a package, and returns the binary. It writes its files to dir.
func (o Overlay) Build(ctx context.Context, dir, pkg string, flags ...string) (binary string, err error) {
	return o.build(exec.CommandContext(ctx, "go"), dir, pkg, flags...)
}

// build adds the arguments to a go command, and runs it.
func (o Overlay) build(compile *exec.Cmd, dir, pkg string, flags ...string) (binary string, err error) {
	replaced := map[string]string{}
	for path, text := range o {
		replaced[path] = filepath.Join(dir, fmt.Sprintf("overlay%d.txt", len(replaced)))
		if err := os.WriteFile(replaced[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]map[string]string{"Replace": replaced})
	if err != nil {
		return "", err
	}
	index, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "mutated.test")
	if err := os.WriteFile(index, list, 0o600); err != nil {
		return "", err
	}
	compile.Args = slices.Concat(compile.Args, []string{"test", "-c", "-vet=off", "-overlay", index, "-o", binary}, flags, []string{pkg})
	if out, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile the mutated %s: %w\n%s", pkg, err, out)
	}
	return binary, nil
}
