package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/cli"
)

// commandLimit ends a command that ignores its own timeout.
const commandLimit = 2 * time.Minute

// command returns the arguments of the advised command that begins with some words, or nil.
func (f finding) command(words string) []string {
	for _, c := range f.Commands() {
		if strings.HasPrefix(strings.Join(c.Args, " "), words) {
			return slices.Clone(c.Args)
		}
	}
	return nil
}

// lossyCommand returns the arguments of the first advised command that can lose records, or nil.
func (f finding) lossyCommand() []string {
	for _, c := range f.Commands() {
		if c.CanLoseRecords {
			return slices.Clone(c.Args)
		}
	}
	return nil
}

// whippet runs the CLI as root, and returns its standard output. The error has its standard error.
func (w *world) whippet(args []string, flags ...string) (output string, _ error) {
	args = slices.Concat(args, flags)
	line := "whippet " + strings.Join(args, " ")
	nodes := w.reachable()
	if len(nodes) == 0 {
		return "", fmt.Errorf("%s: no node is reachable", line)
	}
	dial, wait := w.operatorDialer()
	defer wait()
	var stdout, stderr strings.Builder
	login := fmt.Sprintf("iggy://%s:%s@%s", rootUser, rootPassword, address(nodes[0].host, clientPort))
	process := cli.Process{
		Name: "whippet", Args: append(args, "--connect", login),
		Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr, Getenv: func(string) string { return "" },
	}
	ctx, cancel := context.WithTimeout(w.ctx, w.stretch(commandLimit))
	defer cancel()
	code := cli.Run(ctx, process.WithDialer(dial))
	if code != 0 {
		err := fmt.Errorf("%s: exit code %d: %s", line, code, strings.Join(strings.Fields(stderr.String()), " "))
		w.log("operator", "%v", err)
		return stdout.String(), err
	}
	w.log("operator", "%s: done", line)
	return stdout.String(), nil
}
