package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// cores holds the numbers of the servers' core and of the client's.
type cores [2]string

const (
	serverCore = iota
	clientCore
)

// chooseCores takes the first and the last core that this process may use.
func chooseCores() (cores, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return cores{}, err
	}
	_, list, _ := strings.Cut(string(status), "Cpus_allowed_list:")
	list, _, _ = strings.Cut(strings.TrimSpace(list), "\n")
	ends := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == '-' })
	if len(ends) < 2 {
		return cores{}, fmt.Errorf("two cores are needed, and only %q is available", list)
	}
	return cores{ends[0], ends[len(ends)-1]}, nil
}

// confineServer makes a command start on the servers' core, so that its runtime sizes itself for one.
func (c cores) confineServer(cmd *exec.Cmd) *exec.Cmd {
	cmd.Args = append([]string{"taskset", "--cpu-list", c[serverCore]}, cmd.Args...)
	cmd.Path, cmd.Err = exec.LookPath("taskset")
	return cmd
}

// confineClient moves this process to the client's core.
func (c cores) confineClient(ctx context.Context) error {
	runtime.GOMAXPROCS(1)
	return c.moveToClient(ctx, strconv.Itoa(os.Getpid()), "--all-tasks")
}

func (c cores) moveToClient(ctx context.Context, thread string, flags ...string) error {
	cmd := exec.CommandContext(ctx, "taskset", append(flags, "--cpu-list", "--pid", c[clientCore], thread)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("taskset: %w\n%s", err, out)
	}
	return nil
}

// idle returns the time in which each core ran nothing.
func (c cores) idle() (idle [2]time.Duration, err error) {
	stat, err := os.ReadFile("/proc/stat")
	for i := 0; i < len(c) && err == nil; i++ {
		_, line, _ := strings.Cut(string(stat), "\ncpu"+c[i]+" ")
		idle[i], _, err = parseIdleTime("cpu " + line)
	}
	return idle, err
}
