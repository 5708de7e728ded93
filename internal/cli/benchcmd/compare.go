package benchcmd

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// nodeFlags are common to all benchmarks that start nodes themselves.
type nodeFlags struct {
	Program   string `name:"program" type:"existingfile" placeholder:"FILE" help:"Compare this build with the whippet executable FILE: run both alternately and compare the medians."`
	Untouched bool   `name:"no-touch" help:"Do not pre-fault half of the free memory. Pre-faulting makes a VM's host allocate it before the measurement."`
}

// turnFlags are for benchmarks that need no rounds unless they compare.
type turnFlags struct {
	nodeFlags `embed:""`
	Rounds    uint `name:"rounds" placeholder:"N" help:"Number of runs per build with --program. Default: 3."`
}

// turns is how often each program is measured.
func (f turnFlags) turns() (int, error) {
	switch {
	case f.Rounds == 0:
		return 3, nil
	case f.Program == "":
		return 0, core.BadUsage("--rounds requires --program")
	}
	return int(f.Rounds), nil
}

// run measures nodes of this program, or in turns with those of another.
func (f turnFlags) run(inv *core.Invocation, command string, measure func(executable string) ([]bench.Metric, error)) error {
	rounds, err := f.turns()
	if err != nil {
		return err
	}
	if f.Program != "" {
		return comparePrograms(inv, command, f.nodeFlags, rounds, nil, measure)
	}
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the whippet executable: %w", err)
	}
	inv.Out.Executing("%s", command)
	if err := touchMemory(inv, f.nodeFlags); err != nil {
		return err
	}
	figures, runErr := measure(exe)
	if len(figures) > 0 {
		t := bench.MetricsTable(figures)
		inv.Out.Sheet(output.Sheet{Header: t.Header, Rows: t.Rows, Doc: figures})
	}
	return runErr
}

// progressWriter returns the writer for a benchmark's progress, or nil.
func progressWriter(inv *core.Invocation) io.Writer {
	if inv.Globals.Quiet {
		return nil
	}
	return inv.Stderr
}

func touchMemory(inv *core.Invocation, f nodeFlags) error {
	if f.Untouched {
		return nil
	}
	return bench.TouchMemory(inv.Ctx, progressWriter(inv))
}

// comparePrograms measures nodes of --program and of this program in turns.
func comparePrograms(inv *core.Invocation,
	command string, f nodeFlags, rounds int, file *reportFile, measure func(executable string) ([]bench.Metric, error),
) error {
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the whippet executable: %w", err)
	}
	inv.Out.Executing("%s: alternating between %s and this build, %d rounds", command, f.Program, rounds)
	cs, runErr := bench.Compare(inv.Ctx, rounds, f.Program, exe, func(executable string) ([]bench.Metric, error) {
		if err := touchMemory(inv, f); err != nil {
			return nil, err
		}
		if w := progressWriter(inv); w != nil {
			_, _ = fmt.Fprintf(w, "nodes of %s\n", executable)
		}
		return measure(executable)
	})
	if len(cs) == 0 {
		return runErr
	}
	return errors.Join(runErr, file.figures(inv, command, "This build compared with "+f.Program, bench.Comparison(cs), cs))
}
