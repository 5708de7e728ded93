package localnode

import (
	"context"
	"errors"
	"testing"
)

func TestProcessIsFoundBeforeItWritesItsReadyFile(t *testing.T) {
	n, err := newNode(Config{Dir: t.TempDir(), Name: "node-0"})
	if err != nil {
		t.Fatal(err)
	}
	// tail takes the node's arguments for names of files, and waits for them.
	p, err := Launch(Program{Executable: "tail", Args: []string{"-F", "--", "--ready-file", n.path(".ready")}, Log: n.Log()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Kill() })
	if err := p.Await(t.Context(), func(ctx context.Context) error { return until(ctx, func() bool { return n.tail() != "" }) }); err != nil {
		t.Fatal(err)
	}
	if _, running := errors.AsType[*RunningError](n.free()); !running {
		t.Error("a second process may start")
	}
	if err := n.Stop(); err != nil || n.isOurs(p.PID()) {
		t.Errorf("the process has not stopped: %v", err)
	}
}
