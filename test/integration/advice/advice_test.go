package advice

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli"
	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// adviceCase is a problem, and the ways to end it that its finding recommends. Each way gets a cluster of its own, with the topic s.t.
type adviceCase struct {
	kind  diagnosis.Kind
	text  string // a part of the finding's text
	nodes int
	cause func(*operator)
	// remedies are keyed by the words of the finding that they follow. Together they must run every command that it prints.
	remedies remedies
}

type remedies map[string]func(*operator)

func adviceCases() []adviceCase {
	return slices.Concat(nodeAdvice(), layoutAdvice(), groupAdvice(), queueAdvice(), serviceAdvice())
}

func TestEveryKindOfFindingHasACase(t *testing.T) {
	for _, count := range diagnosis.Counts(nil) {
		if !slices.ContainsFunc(adviceCases(), func(c adviceCase) bool { return c.kind == count.Kind }) {
			t.Errorf("no case follows the advice for %s", count.Kind)
		}
	}
}

func TestAdviceEndsItsProblem(t *testing.T) {
	t.Parallel()
	for _, c := range adviceCases() {
		t.Run(fmt.Sprint(c.kind, " ", c.text), func(t *testing.T) {
			t.Parallel()
			ran := map[string]bool{} // by printed command
			followed := 0
			for _, words := range slices.Sorted(maps.Keys(c.remedies)) {
				t.Run(words, func(t *testing.T) {
					fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) { c.follow(f, words, ran) })
					followed++
				})
			}
			for command, done := range ran {
				if !done && followed == len(c.remedies) {
					t.Errorf("no remedy runs %q", command)
				}
			}
		})
	}
}

func (c adviceCase) follow(f *fleet.Fleet, words string, ran map[string]bool) {
	o := &operator{objects: fleet.NewStoreFixture(f), ran: ran}
	o.incident = incident{fleet.StartMirrorTarget(f, c.nodes), f.T.Context()}
	o.MustReply(o.Admin.EnsureTopic(o.ctx, "s", "t", client.TopicConfig{Partitions: 3}))
	o.await("a quiet cluster", func() bool { return len(o.findings(c.kind)) == 0 })
	c.cause(o)
	o.awaitFinding(c.kind, c.text)
	o.expectMetric(c.kind, true)
	time.Sleep(reactionTime)
	advice := o.awaitFinding(c.kind, c.text)
	if !strings.Contains(advice, words) {
		f.T.Fatalf("the finding does not say %q: %s", words, advice)
	}
	for _, match := range printedCommand.FindAllStringSubmatch(advice, -1) {
		o.printed = append(o.printed, match[1])
		_, known := ran[match[1]]
		if !known {
			ran[match[1]] = false
		}
	}
	c.remedies[words](o)
	o.await("the end of the finding", func() bool { return len(o.findings(c.kind)) == 0 })
	o.expectMetric(c.kind, false)
	o.await("a healthy cluster", func() bool { return o.health().Healthy })
	o.expectService()
}

// reactionTime passes before an operator reads a finding.
const reactionTime = 10 * time.Second

var printedCommand = regexp.MustCompile("(?:`|run: )whippet ([^`]*[^` ])")

// operator knows of a cluster what the CLI prints.
type operator struct {
	incident

	objects *fleet.StoreFixture
	source  fleet.ScriptedMirror
	printed []string // the commands of the finding, without the program's name
	ran     map[string]bool
	// stopClients ends the clients that the cause has started, if a remedy needs that.
	stopClients func()
	dir         string // for files outside the cluster
}

// try runs a command as root on node 1.
func (o *operator) try(line string) (code int, stdout, stderr string) {
	var out, errors strings.Builder
	process := cli.Process{
		Name: "whippet", Args: append(strings.Fields(line), "--connect", "iggy://iggy:iggy@"+fleet.HostOf(1)+":8090"),
		Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errors, Getenv: func(string) string { return "" },
	}
	code = cli.Run(o.ctx, process.WithDialer(o.Dialer()))
	return code, out.String(), errors.String()
}

func (o *operator) whippet(line string) (output string) {
	o.T.Helper()
	code, stdout, stderr := o.try(line)
	if code != 0 {
		o.T.Fatalf("whippet %s: exit code %d:\n%s%s", line, code, stdout, stderr)
	}
	return stdout + stderr
}

// printedWith returns the finding's command that begins with some words. It replaces placeholders, which come in pairs with their values.
func (o *operator) printedWith(words string, placeholders ...string) string {
	o.T.Helper()
	i := slices.IndexFunc(o.printed, func(command string) bool { return strings.HasPrefix(command, words) })
	if i < 0 {
		o.T.Fatalf("the finding has no command %q, only %q", words, o.printed)
	}
	o.ran[o.printed[i]] = true
	return strings.NewReplacer(placeholders...).Replace(o.printed[i])
}

// run runs a command of the finding, which must succeed.
func (o *operator) run(words string, placeholders ...string) {
	o.T.Helper()
	o.whippet(o.printedWith(words, placeholders...))
}

// inspect runs a command of the finding that changes nothing. Its output must match a pattern for the cause.
func (o *operator) inspect(words, cause string) {
	o.T.Helper()
	line := o.printedWith(words)
	_, stdout, stderr := o.try(line) // a status command may fail because of what it shows
	if !regexp.MustCompile(cause).MatchString(stdout + stderr) {
		o.T.Fatalf("whippet %s does not show %q:\n%s%s", line, cause, stdout, stderr)
	}
}

// health returns an unhealthy verdict without a diagnosis if the command prints none.
func (o *operator) health() (h schema.ClusterHealth) {
	_, stdout, _ := o.try("cluster health --json")
	_ = json.Unmarshal([]byte(stdout), &h)
	return h
}

// findings returns the text and the next step of each case of a kind.
func (o *operator) findings(kind diagnosis.Kind) (found []string) {
	h := o.health()
	if !h.Healthy && len(h.Diagnosis) == 0 {
		return []string{"the health check has failed"}
	}
	for _, d := range h.Diagnosis {
		for _, a := range d.Affected {
			if d.Kind == string(kind) {
				found = append(found, a.Text+" "+a.NextStep)
			}
		}
	}
	return found
}

func (o *operator) awaitFinding(kind diagnosis.Kind, text string) (advice string) {
	o.T.Helper()
	o.await(fmt.Sprintf("%s with %q", kind, text), func() bool {
		for _, advice = range o.findings(kind) {
			if strings.Contains(advice, text) {
				return true
			}
		}
		return false
	})
	return advice
}

// expectMetric expects that the nodes' metrics agree with the health check in time for a scrape within a minute.
func (o *operator) expectMetric(kind diagnosis.Kind, present bool) {
	o.T.Helper()
	agrees := func() bool {
		var cases []uint32
		for _, node := range o.Running {
			for _, count := range node.Admin.FindingCounts() {
				if count.Kind == kind {
					cases = append(cases, count.Cases)
				}
			}
		}
		return len(cases) > 0 && slices.Max(cases) > 0 == present
	}
	if !(testwait.Poller{MinPause: time.Second, MaxPause: time.Second}).Holds(30*time.Second, agrees) {
		o.T.Fatalf("health reports %s: %t; the metric does not agree", kind, present)
	}
}

// await polls less and less often, for longer than any warning is remembered.
func (o *operator) await(what string, done func() bool) {
	o.T.Helper()
	began := time.Now()
	for !done() {
		if time.Since(began) > 40*time.Minute {
			_, stdout, stderr := o.try("cluster health")
			o.T.Fatalf("timed out waiting for %s:\n%s%s", what, stdout, stderr)
		}
		time.Sleep(time.Second + time.Since(began)/5)
	}
}

// expectService expects that a new client can write to each partition of s.t, and read that back.
func (o *operator) expectService() {
	o.T.Helper()
	o.With(1, func(ctx context.Context, c *client.Client) error {
		for partition := range uint32(3) {
			sent, err := c.Send(ctx, "s", "t", wire.PartitionID(partition), client.Message{Payload: []byte("recovered")})
			if err != nil {
				return err
			}
			got := o.whippet(fmt.Sprintf("topic consume s.t --partitions %d --offset %d --num 1", partition, sent.Offset))
			if !strings.Contains(got, "recovered") {
				return fmt.Errorf("partition %d has %q", partition, got)
			}
		}
		return nil
	})
}

// restartWith restarts a node with another configuration.
func (o *operator) restartWith(node int, change func(*server.Config)) {
	role := fleet.Standalone
	if o.Size > 1 {
		role = fleet.Founder(node, o.Size)
	}
	o.Stop(node)
	o.Start(node, role, fleet.WithKafka, change)
}
