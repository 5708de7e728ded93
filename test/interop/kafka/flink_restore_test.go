package kafka

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A restored job repeats the commits of its checkpoint. With POOLING, their ids have since had a new producer id in each term.
func TestFlinkRestoresAnOlderCheckpoint(t *testing.T) {
	for _, naming := range []string{"INCREMENTING", "POOLING"} {
		t.Run(naming, func(t *testing.T) {
			job, dir := ownJava(t, "flink", "FlinkCopier"), t.TempDir()
			p := startPipeline(t, startWhippet(t, 3))
			command := slices.Concat(job, []string{p.brokers, naming, dir})
			p.feed(t)
			p.start(t, command)
			var saved string
			eventually(t, "a copy of a checkpoint", func(context.Context) error { // Flink deletes it when the next one is complete
				saved = t.TempDir()
				for _, latest := range latestCheckpoint(t, dir) {
					if err := os.CopyFS(saved, os.DirFS(latest)); err != nil {
						return err
					}
				}
				_, err := os.Stat(saved + "/_metadata")
				return err
			})
			for i := range int32(2 * len(p.nodes)) { // two rolling restarts
				broker := i % int32(len(p.nodes))
				check(t, p.nodes[broker].Stop())
				p.awaitOutputs(t)
				p.restart(t, broker)
				p.awaitOutputs(t)
			}
			check(t, p.program.Kill())
			p.stopInput()
			for range pipelineKeys { // only the restored job can copy these
				p.send(t.Context())
			}
			p.program = launch(t, "restored", append(command, saved)...)
			eventually(t, "the outputs of the restored job", func(context.Context) error {
				failIfEnded(t, p.program)
				return checkRewoundOutputs(p.committedValues(t, "output"), int(p.sent.Load()))
			})
			p.awaitStable(t, "output")
			if fenced := strings.Contains(readLog(t, "restored"), "ProducerFencedException"); fenced != (naming == "POOLING") {
				t.Errorf("a commit of the checkpoint was fenced: %v", fenced)
			}
		})
	}
}

// checkRewoundOutputs is checkOutputs for a job that has gone back once, and has repeated each key's outputs from there on.
func checkRewoundOutputs(outputs []string, inputs int) error {
	checker, rewound := outputChecker{}, map[string]bool{}
	for _, value := range outputs {
		key, number, _ := strings.Cut(value, ":")
		if n, _ := strconv.Atoi(number); n > 1 && n <= checker[key] && !rewound[key] {
			checker[key], rewound[key] = n-1, true
		}
		if err := checker.add(value); err != nil {
			return err
		}
	}
	if len(rewound) < pipelineKeys {
		return fmt.Errorf("%d of %d keys have gone back to the checkpoint", len(rewound), pipelineKeys)
	}
	return checker.covers(inputs)
}
