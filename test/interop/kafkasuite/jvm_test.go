package kafkasuite

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

const (
	portsPerJVM = 1500
	// testLimit is when a test is interrupted, and silenceLimit when its JVM is given up.
	testLimit    = 3 * time.Minute
	silenceLimit = 2 * testLimit
	// cheapJVM saves CPU time: these tests are too short to gain from the optimizing compiler.
	cheapJVM = "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=160m -XX:+UseSerialGC -XX:-UsePerfData"
)

// job asks a JVM to run one class. Run, Skip and Cluster are Java's regular expressions.
type job struct {
	Class        string `json:"className"`
	Log          string `json:"log"`     // the file for the output of tests and nodes
	Run          string `json:"run"`     // a part of the method's name
	Skip         string `json:"skip"`    // a part of "Class.method#variant title"
	Cluster      string `json:"cluster"` // the whole name of the methods that get a node per broker
	LimitSeconds int    `json:"limitSeconds"`
}

// event is a test's result, an error outside a test, or the end of a job.
type event struct {
	Test     string
	Seconds  float64
	Failures []string

	Error string
	Done  bool
}

func absolute(t *testing.T, parts ...string) string {
	path, err := filepath.Abs(filepath.Join(parts...))
	check(t, err)
	return path
}

// profile is one version of Kafka's tests, with the agent compiled for it.
type profile struct{ jars, agent string }

func buildProfile(t *testing.T, name string) *profile {
	p := &profile{jars: absolute(t, "../../../bin/interop-kafka", "suite-"+name, "*"), agent: filepath.Join(t.TempDir(), "agent.jar")}
	sources, err := filepath.Glob("agent/*.java")
	check(t, err)
	classes := t.TempDir()
	for _, args := range [][]string{
		{"../kafka/install", "suite-" + name},
		append([]string{"javac", "-proc:none", "-XDignore.symbol.file", "-cp", p.jars, "-d", classes}, sources...),
		{"jar", "cfm", p.agent, "agent/MANIFEST.MF", "-C", classes, ".", "-C", "agent/resources", "."},
	} {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Env = append(os.Environ(), cheapJVM)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
	return p
}

// worker runs jobs one after the other, on ports of its own. It keeps its JVM as long as the profile stays the same.
type worker struct {
	whippet   string // empty = Kafka's own broker
	dir       string
	firstPort int

	profile   *profile // nil = no JVM is running
	jvm       *exec.Cmd
	terminate context.CancelFunc
	jobs      io.Writer
	events    *json.Decoder
}

func (w *worker) start(ctx context.Context, p *profile) error {
	args := []string{
		"-Xmx1g", "-Xmn128m", "-Djava.io.tmpdir=" + w.dir, "-Djava.net.preferIPv4Stack=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		fmt.Sprint("-Dsuite.firstPort=", w.firstPort), fmt.Sprint("-Dsuite.ports=", portsPerJVM), "-cp", p.agent + ":" + p.jars,
	}
	if w.whippet != "" {
		args = append(args, "-javaagent:"+p.agent, "-Dsuite.whippet="+w.whippet)
	}
	ctx, w.terminate = context.WithCancel(ctx)
	jvm := exec.CommandContext(ctx, "java", append(args, "agent.Runner")...)
	jvm.Dir, jvm.Env, jvm.Stderr, jvm.WaitDelay = w.dir, append(os.Environ(), cheapJVM), os.Stderr, 30*time.Second
	jvm.Cancel = func() error { return jvm.Process.Signal(syscall.SIGTERM) } // lets it kill its nodes
	stdin, err := jvm.StdinPipe()
	if err != nil {
		return err
	}
	stdout, err := jvm.StdoutPipe()
	if err != nil {
		return err
	}
	if err := jvm.Start(); err != nil {
		return err
	}
	w.profile, w.jvm, w.jobs, w.events = p, jvm, stdin, json.NewDecoder(stdout)
	return nil
}

func (w *worker) stop() {
	if w.profile != nil {
		w.terminate()
		_ = w.jvm.Wait() // reports the signal
		w.profile = nil
	}
}

func (w *worker) run(ctx context.Context, p *profile, j job, report func(event)) error {
	if w.profile != p {
		w.stop()
		if err := w.start(ctx, p); err != nil {
			return err
		}
	}
	watchdog := time.AfterFunc(silenceLimit, w.terminate)
	defer watchdog.Stop()
	err := json.NewEncoder(w.jobs).Encode(j)
	for err == nil {
		var e event
		if err = w.events.Decode(&e); e.Done {
			return nil
		} else if err == nil {
			watchdog.Reset(silenceLimit)
			report(e)
		}
	}
	w.stop()
	return fmt.Errorf("the JVM ended, or was silent for %v: %w", silenceLimit, err)
}
