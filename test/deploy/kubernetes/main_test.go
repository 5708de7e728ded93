package kubernetes

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

const (
	// commandTimeout exceeds every timeout that the tests give to helm and kubectl.
	commandTimeout = 20 * time.Minute
	// patience bounds the wait for a condition. A kubelet may take two minutes to update a mounted Secret.
	patience = 5 * time.Minute
)

var (
	kubeContext = flag.String("context", "", "run the tests, on this context of KUBECONFIG")
	helmProgram = flag.String("helm", "helm", "the helm program")
	repository  = flag.String("image", "whippet", "the repository from which the cluster gets the images")
	chart       = flag.String("chart", "../../../deploy/helm/whippet", "the chart")
	rounds      = flag.Int("rounds", 1, "how often each kind of restart is repeated under load")
	zones       = flag.Bool("zones", false, "also test zoneFromMachine, for which the chart creates a ClusterRole and its binding")

	// poller is for conditions that start a process.
	poller = testwait.Poller{MinPause: time.Second, MaxPause: 3 * time.Second}
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *kubeContext == "" {
		fmt.Println("skipped: run make test-kubernetes CONTEXT=NAME")
		return
	}
	m.Run()
}

// execute returns a command's standard output. Its error includes both outputs. It may be called from a cleanup function.
func execute(input io.Reader, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin = input
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Minute
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(command, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// await fails the test unless condition returns nil in time.
func await(t *testing.T, what string, condition func() error) {
	t.Helper()
	err := poller.Until(t.Context(), patience, what, func(context.Context) error { return condition() })
	if err != nil {
		t.Fatal(err)
	}
}

// containsAll returns an error unless text has every part.
func containsAll(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is missing in:\n%s", part, text)
		}
	}
	return nil
}

func expectAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	err := containsAll(text, parts...)
	if err != nil {
		t.Fatal(err)
	}
}
