// Package containers tests the image, compose.yaml and examples/testcontainers on a real Docker engine: make test-containers.
//
// The engine is the one that the docker command uses, and must publish ports on this machine. The tests pull no image. They run one at a
// time, because they publish the ports that the manual names.
package containers

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

const (
	image     = "whippet:latest"
	readyLine = "Whippet is running"
	// commandTimeout allows for compiling an example.
	commandTimeout = 10 * time.Minute
)

var (
	useDocker = flag.Bool("docker", false, `run the tests, on the engine into which "make docker-image" has loaded the image`)
	// poller is for conditions that start a process.
	poller = testwait.Poller{MinPause: 200 * time.Millisecond, MaxPause: time.Second}
)

func TestMain(m *testing.M) {
	if flag.Parse(); !*useDocker {
		fmt.Println("skipped: run make test-containers")
		return
	}
	if err := importKcat(); err != nil {
		fmt.Fprintln(os.Stderr, "building the client image:", err)
		os.Exit(1)
	}
	m.Run()
	if _, err := execute(nil, "docker", "rmi", kcatImage); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// execute returns a command's standard output. Its error includes both outputs. It may be called from a cleanup function.
func execute(input io.Reader, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = input, &stderr, time.Minute
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(command, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := execute(nil, command...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// docker runs the docker command with arguments that are separated by spaces.
func docker(t *testing.T, format string, args ...any) string {
	t.Helper()
	return run(t, strings.Fields("docker "+fmt.Sprintf(format, args...))...)
}

// uniqueName keeps the tests away from whatever else the engine holds.
func uniqueName() string { return "whippet-test-" + strings.ToLower(rand.Text()[:8]) }

// container is the name or id of a container.
type container string

// start runs the image until the test ends.
func start(t *testing.T, options, command string) container {
	t.Helper()
	c := container(docker(t, "create --pull never %s %s %s", options, image, command))
	t.Cleanup(func() {
		defer docker(t, "rm --force --volumes %s", c)
		if t.Failed() {
			t.Log(c.log(t))
		}
	})
	docker(t, "start %s", c)
	return c
}

// log returns both outputs, with the engine's timestamp before each line.
func (c container) log(t *testing.T) string {
	t.Helper()
	return run(t, "sh", "-c", "docker logs --timestamps "+string(c)+" 2>&1")
}

// awaitLine returns the first line of the log that contains a text.
func (c container) awaitLine(t *testing.T, text string) (line string) {
	t.Helper()
	poller.For(t, "a log line with "+text, func() bool {
		for line = range strings.Lines(c.log(t)) {
			if strings.Contains(line, text) {
				return true
			}
		}
		return false
	})
	return line
}

func (c container) inspect(t *testing.T, template string) string {
	t.Helper()
	return run(t, "docker", "inspect", "--format", template, string(c))
}

func (c container) awaitHealthy(t *testing.T) {
	t.Helper()
	poller.For(t, "a healthy container", func() bool { return c.inspect(t, "{{.State.Health.Status}}") == "healthy" })
}

// project is a Compose project that is removed, with its volumes, when the test ends.
type project struct{ name, file string }

func newProject(t *testing.T, file string) project {
	p := project{uniqueName(), file}
	t.Cleanup(func() {
		defer p.compose(t, "down --volumes --timeout 0")
		if t.Failed() {
			t.Log(p.compose(t, "logs"))
		}
	})
	return p
}

func (p project) command(args string) []string {
	return append([]string{"docker", "compose", "--project-name", p.name, "--file", p.file}, strings.Fields(args)...)
}

func (p project) compose(t *testing.T, args string) string {
	t.Helper()
	return run(t, p.command(args)...)
}

// up starts services, or all for "", and waits until they are healthy.
func (p project) up(t *testing.T, services string) {
	t.Helper()
	p.compose(t, "up --pull never --wait --wait-timeout 180 "+services)
}

func (p project) network() string { return p.name + "_default" }

func (p project) container(t *testing.T, service string) container {
	t.Helper()
	return container(p.compose(t, "ps --all --quiet "+service))
}

// request sends an HTTP request, requires the status 200, and returns the body. The token may be empty.
func request(t *testing.T, method, url, token, document string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(document))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true // the next test has another server on this port
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := (&http.Client{Timeout: testwait.Timeout}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v\n%s", url, response.Status, err, body)
	}
	return string(body)
}

// get reads a path as the user iggy.
func get(t *testing.T, port int, path string) string {
	t.Helper()
	server := fmt.Sprint("http://127.0.0.1:", port)
	var login struct {
		Access struct{ Token string } `json:"access_token"`
	}
	reply := request(t, http.MethodPost, server+"/users/login", "", `{"username": "iggy", "password": "iggy"}`)
	if err := json.Unmarshal([]byte(reply), &login); err != nil {
		t.Fatal(err)
	}
	return request(t, http.MethodGet, server+path, login.Access.Token, "")
}

func wantConsole(t *testing.T, port int) {
	t.Helper()
	wantAll(t, get(t, port, "/ui"), "app.js")
}

func wantAll(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("%q is missing:\n%s", text, output)
		}
	}
}
