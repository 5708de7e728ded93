package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// The test binary is a node of its own when this variable names a data directory:
// for tests that kill a process.
const nodeVariable = "WHIPPET_TEST_NODE"

func TestMain(m *testing.M) {
	if dir := os.Getenv(nodeVariable); dir != "" {
		os.Exit(runNode(dir))
	}
	goleak.VerifyTestMain(m)
}

// runNode serves until a signal. It prints its address on one line.
func runNode(dir string) int {
	TuneRuntime()
	cfg := DefaultConfig()
	cfg.Path = dir
	cfg.TCP.Address = "127.0.0.1:0"
	cfg.Root.Default = true
	cfg.HTTP.Enabled = false
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	s, err := Start(ctx, cfg, cheap, WithLogger(slog.New(slog.NewTextHandler(os.Stderr, nil))))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Println("listening", s.Addr())
	<-ctx.Done()
	if err := s.Close(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// process is a node in a process of its own.
type process struct {
	*localnode.Process
	addr net.Addr
}

// Addr of the listener.
func (p *process) Addr() net.Addr { return p.addr }

var listening = regexp.MustCompile(`(?m)^listening (\S+)\n`)

func startProcess(t testing.TB, dir string) *process {
	t.Helper()
	log := filepath.Join(t.TempDir(), "log")
	launched, err := localnode.Launch(localnode.Program{Executable: os.Args[0], Env: append(os.Environ(), nodeVariable+"="+dir), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = launched.Kill() // it may have been killed before
		text, _ := os.ReadFile(log)
		t.Logf("%s", text)
	})
	var found [][]byte
	eventually(t, func() bool {
		text, _ := os.ReadFile(log)
		found = listening.FindSubmatch(text)
		return found != nil
	})
	addr, err := net.ResolveTCPAddr("tcp", string(found[1]))
	if err != nil {
		t.Fatal(err)
	}
	return &process{launched, addr}
}
