package chart

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// inside tells the test that it runs in namespaces of its own. Its value is the whippet binary.
const inside = "WHIPPET_CHART_NAMESPACES"

// isolate reports whether the test runs in namespaces of its own. If not, it runs the test there. Every process, mount and link is gone
// when the first process of the namespaces ends.
func isolate(t *testing.T) bool {
	t.Helper()
	if os.Getenv(inside) != "" {
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	t.Parallel()
	program := os.Getenv("WHIPPET_TEST_BINARY")
	if program == "" {
		program = filepath.Join(t.TempDir(), "whippet")
		mustRun(t, "go", "-C", "../..", "build", "-trimpath", "-o", program, "./cmd/whippet")
	}
	again := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=8m")
	again.Env = append(os.Environ(), inside+"="+program)
	if out, err := again.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

// network is a bridge with a network namespace for each pod. The test's own namespace is their gateway.
type network struct {
	t   *testing.T
	dir string
}

func newNetwork(t *testing.T, gateway string) *network {
	t.Helper()
	n := &network{t: t, dir: t.TempDir()}
	mustRun(t, "mount", "--make-rprivate", "/")
	mustRun(t, "mount", "-t", "tmpfs", "tmpfs", "/run")
	mustRun(t, "ip", "link", "set", "lo", "up")
	mustRun(t, "ip", "link", "add", "bridge0", "type", "bridge")
	mustRun(t, "ip", "address", "add", gateway+"/24", "dev", "bridge0")
	mustRun(t, "ip", "link", "set", "bridge0", "up")
	n.setNames("")
	mustRun(t, "mount", "--bind", filepath.Join(n.dir, "hosts"), "/etc/hosts")
	return n
}

func (n *network) addHost(name, address string) {
	n.t.Helper()
	mustRun(n.t, "ip", "netns", "add", name)
	mustRun(n.t, "ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
	mustRun(n.t, "ip", "link", "set", name, "master", "bridge0", "up")
	mustRun(n.t, "ip", "-n", name, "address", "add", address+"/24", "dev", "eth0")
	mustRun(n.t, "ip", "-n", name, "link", "set", "eth0", "up")
	mustRun(n.t, "ip", "-n", name, "link", "set", "lo", "up")
}

// setNames replaces the lines of /etc/hosts, which stands for DNS.
func (n *network) setNames(lines string) {
	n.t.Helper()
	n.write(filepath.Join(n.dir, "hosts"), "127.0.0.1 localhost\n"+lines)
}

// exec prepares a command on a host; "" is the gateway.
func (n *network) exec(ctx context.Context, host string, env []string, program string, args ...string) *exec.Cmd {
	if host != "" {
		program, args = "ip", append([]string{"netns", "exec", host, program}, args...)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Dir = append(os.Environ(), env...), n.dir
	return cmd
}

func (n *network) launch(cmd *exec.Cmd) *exec.Cmd {
	n.t.Helper()
	cmd.Stdout, cmd.Stderr = n.t.Output(), n.t.Output()
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	return cmd
}

// terminate requires the exit status 0.
func (n *network) terminate(cmd *exec.Cmd) {
	n.t.Helper()
	_ = cmd.Process.Signal(syscall.SIGTERM) // a removed node has exited already
	if err := cmd.Wait(); err != nil {
		n.t.Errorf("%v: %v", cmd.Args, err)
	}
}

// await allows for the minute that balancing pauses after a restart.
func (n *network) await(what string, condition func() error) {
	n.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(300 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("timed out waiting for %s: %v", what, err)
		}
	}
}

// kcat runs kcat on a host, with SASL/PLAIN as the root user.
func (n *network) kcat(host, server, password, input string, args ...string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	cmd := n.exec(ctx, host, nil, "kcat", append([]string{
		"-b", server, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=iggy",
		"-X", "sasl.password=" + password,
	}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("kcat %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (n *network) write(name, text string) {
	n.t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func mustRun(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

// require skips a test if a program is not installed.
func require(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skip(err)
	}
}

func wantAll(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("%q is missing:\n%s", text, output)
		}
	}
}
