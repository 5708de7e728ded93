package kafkasuite

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testbin"
)

var (
	enabled     = flag.Bool("suite", false, "run Kafka's tests")
	all         = flag.Bool("all", false, "include the long classes and the slow expected failures")
	onlyClasses = flag.String("classes", "", "run the classes that match this regular expression, as with -all")
	onlyMethods = flag.String("methods", "", "run the methods that match this regular expression")
	clusters    = flag.Bool("clusters", false, "start a node per broker in every test")
	control     = flag.Bool("control", false, "run the tests on Kafka's own broker, where all should pass")
	whippetPath = flag.String("whippet", "", "the absolute path of the binary to test; empty = build it")
	jvms        = flag.Int("jvms", 6, "the number of classes that run at a time")
	firstPort   = flag.Int("port", 20000, "the first loopback port; each JVM takes 1,500")
	outDir      = flag.String("out", "../../../bin/kafka-suite", "the directory for the log of each class")
)

// suite is what the workers share. It does not change while they run.
type suite struct {
	*lists
	t        *testing.T
	whippet  string
	logs     string
	runSlow  bool
	profiles map[string]*profile
}

func TestKafkaSuite(t *testing.T) {
	if !*enabled {
		t.Skip("needs Apache Kafka's tests: run make kafka-suite")
	}
	s := newSuite(t)
	results := make([][]event, len(s.Classes))
	next := make(chan int)
	var workers sync.WaitGroup
	for n := range *jvms {
		w := &worker{whippet: s.whippet, dir: t.TempDir(), firstPort: *firstPort + n*portsPerJVM}
		workers.Go(func() {
			defer w.stop()
			for i := range next {
				results[i] = s.runClass(w, s.Classes[i])
			}
		})
	}
	for i := range s.Classes {
		next <- i
	}
	close(next)
	workers.Wait()
	tests := slices.Concat(results...)
	if len(tests) == 0 {
		t.Fatal("no test has run: check -classes, -methods and the logs")
	}
	t.Logf("%s\nThe logs are in %s", s.summary(tests), s.logs)
}

func newSuite(t *testing.T) *suite {
	s := &suite{lists: loadLists(t), t: t, logs: absolute(t, *outDir), runSlow: *all || *onlyClasses != "", profiles: map[string]*profile{}}
	check(t, os.MkdirAll(s.logs, 0o750))
	selected, err := regexp.Compile(*onlyClasses)
	check(t, err)
	if *jvms < 1 {
		t.Fatal("-jvms must be at least 1")
	}
	s.Classes = slices.DeleteFunc(s.Classes, func(c class) bool { return c.Long && !s.runSlow || !selected.MatchString(c.Name) })
	for _, c := range s.Classes {
		if s.profiles[c.Profile] == nil {
			s.profiles[c.Profile] = buildProfile(t, c.Profile)
		}
	}
	if *control {
		s.Failure = nil
	} else if s.whippet = *whippetPath; s.whippet == "" {
		s.whippet, err = testbin.Whippet()
		check(t, err)
	}
	return s
}

func (s *suite) runClass(w *worker, c class) (results []event) {
	t, name, began := s.t, c.simpleName(), time.Now()
	j := job{
		Class: c.Name, Log: filepath.Join(s.logs, name+".log"), Run: *onlyMethods, Skip: s.skipPattern(s.runSlow), Cluster: c.Cluster,
		LimitSeconds: int(testLimit.Seconds()),
	}
	if *clusters {
		j.Cluster = ".*"
	}
	if err := os.WriteFile(j.Log, nil, 0o600); err != nil {
		t.Error(err)
		return nil
	}
	err := w.run(t.Context(), s.profiles[c.Profile], j, func(e event) {
		if e.Error != "" {
			t.Errorf("%s: %s", name, e.Error)
			return
		}
		if outcome, problem := s.judge(e); outcome == unexpected {
			t.Errorf("%s %.2000s", e.Test, problem)
		}
		results = append(results, e)
	})
	switch missing := s.notRun(name, results, s.runSlow); {
	case err != nil:
		t.Errorf("%s: %v", name, err)
	case *onlyMethods != "":
	case len(missing) > 0:
		t.Errorf("expected.toml lists tests that did not run: %v", missing)
	case len(results) == 0:
		t.Errorf("%s has run no test", name)
	}
	t.Logf("%s: %d tests in %v", name, len(results), time.Since(began).Round(time.Second))
	return results
}
