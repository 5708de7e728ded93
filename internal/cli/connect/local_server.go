package connect

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/whippetmq/whippet/internal/cli/contexts"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// "whippet up" records how to reach its nodes in a file beside the contexts. A command uses that only if nothing else names a server or
// a user, and only while those nodes run.

const localServersDir = "up"

// LocalServer is the record of one data directory.
type LocalServer struct {
	Data      string `json:"data"`
	StartedIn string `json:"started_in"`
	Connect   string `json:"connect"`
	PID       int    `json:"pid"` // of "whippet up"
}

// running looks for the nodes, which outlive a killed "whippet up". Only on Linux can they be found.
func (s *LocalServer) running() bool {
	if runtime.GOOS == "linux" {
		return errors.As(localnode.Running(s.Data), new(*localnode.RunningError))
	}
	p, err := os.FindProcess(s.PID)
	return err == nil && p.Signal(syscall.Signal(0)) == nil
}

// LocalServerFile returns the path of a record, or "" without a home directory.
func LocalServerFile(getenv func(string) string, data string) string {
	home, err := contexts.Dir(getenv)
	if err != nil {
		return ""
	}
	data, _ = filepath.Abs(data) // it only has to give the same name each time
	return filepath.Join(home, localServersDir, fmt.Sprintf("%.8x.json", sha256.Sum256([]byte(data))))
}

// RunningServers returns the records whose nodes run.
func RunningServers(getenv func(string) string) (running []LocalServer) {
	home, err := contexts.Dir(getenv)
	if err != nil {
		return nil
	}
	files, _ := os.ReadDir(filepath.Join(home, localServersDir)) // there may be none
	for _, file := range files {
		var s LocalServer
		text, err := os.ReadFile(filepath.Join(home, localServersDir, file.Name()))
		if err == nil && json.Unmarshal(text, &s) == nil && s.running() {
			running = append(running, s)
		}
	}
	return running
}
