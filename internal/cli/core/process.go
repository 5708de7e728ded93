package core

import (
	"io"

	"github.com/whippetmq/whippet/client"
)

// IggyName is what Iggy calls its own tool.
const IggyName = "iggy"

// Process is what a command line gets from its process.
type Process struct {
	Name    string   // by which the program was called; iggy = its exit codes are those that scripts for that tool expect
	Args    []string // without the program's name
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Getenv  func(string) string
	Version string // of the build, "dev" when empty

	Dialer   client.Dialer            // replaces the network for a login, so that a test can run in virtual time
	ListPods func() ([]string, error) // replaces the DNS of Kubernetes in tests
}

// WithDialer returns a process whose commands reach their servers through d, so that a test of another package can run in virtual time.
func (p Process) WithDialer(d client.Dialer) Process {
	p.Dialer = d
	return p
}
