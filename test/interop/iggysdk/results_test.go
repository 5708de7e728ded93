package iggysdk

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"slices"
	"strings"
	"testing"
)

type outcome string

const (
	passed  outcome = "pass"
	failed  outcome = "fail"
	skipped outcome = "skip"
)

// result is the outcome of one test of an SDK's suite.
type result struct {
	name    string
	outcome outcome
	message string
}

// parseGoResults reads the output of "go test -json". A test that failed only through its subtests is left out.
func parseGoResults(t *testing.T, output []byte) (results []result) {
	t.Helper()
	messages := map[string]string{}
	for line := range bytes.Lines(output) {
		var event struct {
			Action       outcome
			Test, Output string
			OutputType   string
		}
		check(t, json.Unmarshal(line, &event))
		if event.OutputType != "frame" {
			messages[event.Test] += event.Output
		}
		if event.Test == "" || !slices.Contains([]outcome{passed, failed, skipped}, event.Action) {
			continue
		}
		hasFailedSubtest := slices.ContainsFunc(results, func(r result) bool {
			return r.outcome == failed && strings.HasPrefix(r.name, event.Test+"/")
		})
		if !hasFailedSubtest || messages[event.Test] != "" {
			results = append(results, result{event.Test, event.Action, messages[event.Test]})
		}
	}
	if len(results) == 0 {
		t.Logf("go test printed:\n%s", messages[""])
	}
	return results
}

// junitSuite is the root of a JUnit report, or a suite in it.
type junitSuite struct {
	Name   string       `xml:"name,attr"`
	Suites []junitSuite `xml:"testsuite"`
	Cases  []struct {
		Name    string   `xml:"name,attr"`
		Class   string   `xml:"classname,attr"`
		Skipped []string `xml:"skipped"`
		Failure []string `xml:"failure"`
		Error   []string `xml:"error"`
	} `xml:"testcase"`
}

func parseJUnitResults(t *testing.T, report []byte) []result {
	t.Helper()
	var root junitSuite
	check(t, xml.Unmarshal(report, &root))
	return root.results()
}

// results names each test after its class in Java, or after its suite in Node.js, and then after itself.
func (s junitSuite) results() (results []result) {
	for _, c := range s.Cases {
		group := s.Name
		if strings.HasPrefix(c.Class, "org.apache.iggy.") {
			group = c.Class[strings.LastIndex(c.Class, ".")+1:]
		}
		r := result{name: group + "/" + c.Name, outcome: passed}
		switch problems := slices.Concat(c.Failure, c.Error); {
		case len(problems) > 0:
			r.outcome = failed
			r.message = strings.Join(problems, "\n")
		case len(c.Skipped) > 0:
			r.outcome = skipped
		}
		results = append(results, r)
	}
	for _, nested := range s.Suites {
		results = append(results, nested.results()...)
	}
	return results
}
