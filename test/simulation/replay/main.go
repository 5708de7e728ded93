// Replay runs the simulation on a deterministic runtime, where a plan and a schedule always give the same trace
// (docs/internals/simulation.md). Run it in the module's root, with the flags of the simulation's tests:
//
//	go run ./test/simulation/replay -seed 4711 -schedule 2 -print
//
// WHIPPET_PLANTED names bugs of test/simulation/mutation to plant, separated by commas.
package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/test/simulation/mutation"
)

const simulation = "./test/simulation"

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(1)
	}
}

func run(flags []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if _, err := os.Stat(simulation); err != nil {
		return fmt.Errorf("run this command in the module's root: %w", err)
	}
	out, err := filepath.Abs("bin/sim")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	// The binary starts itself for each run, so another build must not replace it meanwhile.
	dir, err := os.MkdirTemp("", "whippet-replay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay := mutation.Overlay{}
	if bugs := os.Getenv(mutation.PlantedVariable); bugs != "" {
		if overlay, err = mutation.PlantAll(".", strings.Split(bugs, ",")...); err != nil {
			return err
		}
	}
	binary, err := overlay.BuildReplayable(ctx, dir, simulation)
	if err != nil {
		return err
	}
	tests := exec.CommandContext(ctx, binary, append([]string{"-test.run", "^TestSimulated", "-out", out}, flags...)...)
	tests.Dir, tests.Stdout, tests.Stderr = simulation, os.Stdout, os.Stderr
	return tests.Run()
}
