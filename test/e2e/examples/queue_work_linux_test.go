package examples

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
)

// childrenOf returns the processes that a process has started.
func childrenOf(parent int) (children []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		status, _ := os.ReadFile("/proc/" + e.Name() + "/status")
		if pid, err := strconv.Atoi(e.Name()); err == nil && strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			children = append(children, pid)
		}
	}
	return children
}

// TestStoppingAQueueWorker checks what docs/queues.md says about signals to "queue work".
func TestStoppingAQueueWorker(t *testing.T) {
	const exitsCleanly = `trap "exit 0" TERM; echo $$; while :; do sleep 0.05; done`
	terminate := func(pids ...int) {
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
	}
	b := example(t, "queue")
	b.topic("jobs", 1)
	b.send("jobs", "x")
	whippet, err := testbin.Whippet()
	b.must(err)
	for name, test := range map[string]struct {
		flags, script string
		stop          func(worker, command int)
		want          string
	}{
		"drain":         {"", `echo $$; kill $PPID; sleep 0.2`, nil, "accepted"},
		"drain-timeout": {"--drain-timeout 10ms", exitsCleanly, func(worker, _ int) { terminate(worker) }, "returned"},
		"second-signal": {"--drain-timeout 1h", exitsCleanly, func(worker, _ int) {
			terminate(worker)
			_ = syscall.Kill(worker, syscall.SIGINT)
		}, "returned"},
		"command-first": {"", `echo $$; (sleep 0.05; kill $PPID) & kill $$`, nil, "returned"},
		"all-processes": {"", exitsCleanly, func(worker, command int) {
			terminate(append(slices.DeleteFunc(childrenOf(worker), func(pid int) bool { return pid == command }), worker, command)...)
		}, "returned"},
		"nohup":           {"--count 1 --drain-timeout 0s", `kill -HUP $PPID; sleep 0.2`, nil, "accepted"},
		"command-timeout": {"--count 1 --command-timeout 200ms", exitsCleanly, nil, "failed"},
		"kill": {"", `cat >/dev/null; sleep 90 & echo $$; wait`, func(worker, _ int) {
			_ = syscall.Kill(-worker, syscall.SIGKILL)
		}, "locked"},
	} {
		b.must(b.CreateQueue(b.ctx, "shop", "jobs", name, client.QueueConfig{Backoff: time.Minute}))
		args := append(strings.Fields("queue work shop jobs "+name+" "+test.flags), "--", "sh", "-c", test.script)
		worker := exec.CommandContext(b.ctx, whippet, args...)
		if name == "nohup" {
			worker = exec.CommandContext(b.ctx, "nohup", worker.Args...)
		}
		worker.Env, worker.SysProcAttr = append(os.Environ(), "WHIPPET_CONNECT="+b.connect, "HOME="+b.dir), &syscall.SysProcAttr{Setpgid: true}
		stdout, err := worker.StdoutPipe()
		b.must(err)
		b.must(worker.Start())
		b.must(stdout.(*os.File).SetReadDeadline(time.Now().Add(time.Minute)))
		if test.stop != nil {
			var command int
			_, err := fmt.Fscanln(bufio.NewReader(stdout), &command)
			b.must(err)
			test.stop(worker.Process.Pid, command)
		}
		if _, err := io.ReadAll(stdout); err != nil { // the pipe is open as long as any process has it
			t.Fatalf("%s: a process is still running: %v", name, err)
		}
		if err := worker.Wait(); err != nil && test.want != "locked" {
			t.Errorf("%s: %v", name, err)
		}
		status, err := b.QueueStatus(b.ctx, "shop", "jobs", name)
		b.must(err)
		p, outcomes := status.Partitions[0], map[[3]uint64]string{{}: "accepted", {1}: "returned", {1, 1}: "failed", {1, 0, 1}: "locked"}
		if got := outcomes[[3]uint64{p.Backlog, p.Delayed, p.Locked}]; got != test.want {
			t.Errorf("%s: the job is %s, want %s", name, got, test.want)
		}
	}
}
