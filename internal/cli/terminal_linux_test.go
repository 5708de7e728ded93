package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/whippetmq/whippet/internal/cli/servercmd"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

// openTerminal returns the two sides of a new pseudo-terminal that does not echo input.
func openTerminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	check(err)
	user = os.NewFile(uintptr(fd), "ptmx")
	t.Cleanup(func() { _ = user.Close() })
	check(user.SetDeadline(time.Now().Add(time.Minute)))
	check(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	check(err)
	mode, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	check(err)
	mode.Lflag &^= unix.ECHO
	check(unix.IoctlSetTermios(fd, unix.TCSETS, mode))
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	return user, program
}

// readTerminal returns what was written to a terminal whose program side is closed.
func readTerminal(user *os.File) string {
	out, _ := io.ReadAll(user) // ends with EIO
	return strings.ReplaceAll(string(out), "\r\n", "\n")
}

func TestTerminalOutput(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	env := map[string]string{"WHIPPET_CONNECT": whippettest.Start(t).ConnectionString(), "WHIPPET_HOME": t.TempDir()}
	run := func(name, line string) string {
		user, program := openTerminal(t)
		Run(t.Context(), Process{
			Name: name, Args: strings.Fields(line), Stdin: strings.NewReader(""), Stdout: program, Stderr: program,
			Getenv: func(k string) string { return env[k] },
		})
		_ = program.Close()
		return readTerminal(user)
	}
	for _, c := range [][2]string{
		{"stream create demo", "Created stream demo"},
		{"topic create demo orders 3 --retention 7d --durability persisted", "Created topic demo/orders (3 partitions)"},
		{"topic update demo orders --retention 90days", "Updated topic demo/orders: message expiry is 90days now, was 7days"},
		{"message send demo orders -p 1 a b", "Sent 2 records to demo/orders: partition 1 at offsets 0 to 1"},
		{"consumer-group create demo orders billing", "Created consumer group billing on demo/orders"},
		{"consumer reset demo orders billing --last", "Warning: with this change, group billing skips up to 2 records\n" +
			"Reset group billing on demo/orders (3 partitions)"},
		{"message send demo nope a", "Error: topic demo/nope not found\n" +
			`Run "whippet topic list demo" to see what exists, or "whippet topic create demo nope 1" to create it.`},
		{"--json topic purge demo orders", `{"purged":true,"stream":"demo","topic":"orders"}`},
	} {
		if got := run("whippet", c[0]); got != c[1]+"\n" {
			t.Errorf("%s:\n%swant\n%s", c[0], got, c[1])
		}
	}
	if got, want := run("whippet", "g list -l list"), "billing|iggy|-|-|-|0|0|0s|demo.orders\n"; got != want {
		t.Errorf("group list:\n%swant\n%s", got, want)
	}
	details := strings.Join(strings.Fields(run("whippet", "topic get demo orders")), " ")
	for _, want := range []string{"| Message expiry | 90days |", "| Durability | persisted |", "| Offset durability | "} {
		if !strings.Contains(details, want) {
			t.Errorf("topic get: no %q in %s", want, details)
		}
	}
	if got, want := run("iggy", "stream delete demo"), "Executing delete stream with ID: demo\nStream with ID: demo deleted\n"; got != want {
		t.Errorf("as iggy:\n%swant\n%s", got, want)
	}
}

func TestTerminalConfirmation(t *testing.T) {
	t.Parallel()
	connect, home := whippettest.Start(t).ConnectionString(), t.TempDir()
	mustRun(t, connect, "stream create s", "topic create s t 2", "message send s t a b", "consumer-group create s t g")
	goRun := filepath.Join(home, "go.sh") // like "go run", it leads the job and runs the command as its child
	if err := os.WriteFile(goRun, []byte("printf go >/proc/$$/comm; whippet \"$@\"; exit"), 0o600); err != nil {
		t.Fatal(err)
	}
	compact := filepath.Join(home, "compact.toml")
	if err := os.WriteFile(compact, []byte(`topics."s.t".configs."cleanup.policy" = "compact"`), 0o600); err != nil {
		t.Fatal(err)
	}
	queue := filepath.Join(home, "queue.toml")
	err := os.WriteFile(queue, []byte(`queues.q.topics = "s.t"`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	const queuePlan = "create queue q on s.t\nWarning: queue q starts with a backlog of up to 2 records of s.t\n"
	const compactPlan = "update topic s.t: cleanup.policy=compact (was delete)\n" +
		"Warning: topic s.t: Compaction deletes tombstones and all but the newest record of each key; how many is unknown.\n"
	path := searchPath(t) // it may build the binary, which must not count against a terminal's deadline
	const declined = " [y/N] Error: canceled; nothing was deleted\n"
	for _, c := range []struct{ command, answer, want string }{
		{"exec whippet topic delete s 0", "\n", "Delete topic s/t (2 records)?" + declined},
		{"exec whippet apply " + compact, "n\n", compactPlan + "Apply the plan, and delete these records?" + declined},
		{"exec whippet apply --yes " + compact, "n\n", compactPlan + "Apply the plan, and delete these records?" + declined},
		{"exec whippet apply " + queue, "n\n", queuePlan + "Apply the plan? [y/N] Error: canceled; nothing was changed\n"},
		{"exec whippet apply --yes " + queue, "", queuePlan + "Applied 1 change.\n"},
		{"exec whippet group seek g --kind iggy --to end", "n\n", "Warning: with this change, group g skips up to 2 records\n" +
			"Change the offsets? [y/N] Error: canceled; nothing was changed\n"},
		{"exec whippet stream purge s", "no\n", "Purge stream s (1 topic, 2 records)?" + declined},
		{"exec whippet stream delete s", "\x04", "Delete stream s (1 topic, 2 records)? [y/N] \nError: canceled; nothing was deleted\n"},
		{"exec sh " + goRun + " topic purge s t", "n\n", "Purge topic s/t (2 records)?" + declined},
		{"exec whippet topic purge s t", "y\n", "Purge topic s/t (2 records)? [y/N] Purged topic s/t\n"},
		{"exec whippet partition delete s t 1 --yes", "", "Deleted 1 partition from s/t\n"},
		{"whippet consumer-group delete s t g; exit", "", "Deleted consumer group g on s/t\n"}, // a script that inherits the terminal
		// A script that gives the command its own process group, in which reading the terminal would suspend it.
		{"set -m; whippet stream purge s & set +m; wait $!", "", "Purged stream s\n"},
		{"exec whippet topic delete s t </dev/null", "", "Deleted topic s/t\n"},
	} {
		user, program := openTerminal(t)
		cmd := exec.CommandContext(t.Context(), "sh", "-c", c.command)
		cmd.Env = append(os.Environ(), "PATH="+path, "WHIPPET_CONNECT="+connect, "WHIPPET_HOME="+filepath.Join(home, "contexts"))
		cmd.Stdin, cmd.Stdout, cmd.Stderr = program, program, program
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		_ = program.Close()
		if _, err := user.WriteString(c.answer); err != nil {
			t.Fatal(err)
		}
		got := readTerminal(user)
		_ = user.Close() // hangs up on a command that still waits for an answer
		if err := cmd.Wait(); got != c.want || (err != nil) != strings.Contains(c.want, "canceled") {
			t.Errorf("%s: %v\n%s\nwant\n%s", c.command, err, got, c.want)
		}
	}
}

// upOnTerminal runs "up --apply" as a typed command, and calls use with the connection string of the node once that is ready.
func upOnTerminal(t *testing.T, dir, file string, use func(connect string)) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ready := filepath.Join(t.TempDir(), "ready.json")
	check(os.WriteFile(filepath.Join(dir, "apply.toml"), []byte(file), 0o600))
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "exec whippet up --base-port 0 --apply apply.toml --ready-file "+ready)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + searchPath(t), "WHIPPET_HOME=" + filepath.Join(dir, "contexts")}
	user, program := openTerminal(t)
	cmd.Stdin = program
	cmd.Stdout = program
	cmd.Stderr = program
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	check(cmd.Start())
	_ = program.Close()
	printed := make(chan string, 1)
	go func() { printed <- readTerminal(user) }()
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // the test is about its start
		t.Log(<-printed)
	}()
	_, err := user.WriteString("n\n") // ends the command if it asks
	check(err)
	var started struct{ Nodes []servercmd.NodeInfo }
	testwait.For(t, "the ready file", func() bool {
		if len(printed) > 0 {
			t.Fatal("the command has ended")
		}
		text, err := os.ReadFile(ready)
		return err == nil && json.Unmarshal(text, &started) == nil
	})
	use("iggy://iggy:iggy@" + started.Nodes[0].TCP)
}

func TestUpDoesNotAskBeforeItAppliesAFile(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	dir := t.TempDir()
	upOnTerminal(t, dir, "[topics.t]", func(connect string) { mustRun(t, connect, "message send kafka t job") })
	upOnTerminal(t, dir, "queues.q.topics = 't'", func(connect string) { mustRun(t, connect, "queue get t q") })
}
