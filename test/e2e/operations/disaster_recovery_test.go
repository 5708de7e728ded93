package operations

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// sites are the two clusters of the page, by the names east and west.
type sites struct {
	t        *testing.T
	profile  string // the page's, without TLS
	profiles string // a directory that both use
	nodes    map[string]*whippettest.Server
}

// startEmpty starts a site without data, and writes the profile with which the other reaches it.
func (s *sites) startEmpty(name string) {
	node := whippettest.Start(s.t, whippettest.WithConfig(func(c *server.Config) { c.Mirror.ProfilesDir = s.profiles }))
	s.nodes[name] = node
	s.t.Setenv(strings.ToUpper(name), node.ConnectionString())
	profile := regexp.MustCompile(`hosts = .*`).ReplaceAllString(s.profile, `hosts = ["`+node.KafkaAddr()+`"]`)
	if err := os.WriteFile(filepath.Join(s.profiles, name+".toml"), []byte(profile), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// run executes a script, which must succeed and print each of the wanted texts.
func (s *sites) run(script string, want ...string) string {
	s.t.Helper()
	for name, node := range s.nodes {
		script = strings.ReplaceAll(script, name+"-0.example.com:9092", node.KafkaAddr())
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			s.t.Fatalf("%s: the output lacks %q:\n%s", script, text, out)
		}
	}
	return string(out)
}

func (s *sites) await(script, want string) {
	s.t.Helper()
	if !testwait.Slow.Holds(testwait.Timeout, func() bool { return strings.Contains(s.run(script), want) }) {
		s.run(script, want)
	}
}

// TestDisasterRecovery runs the standby's blocks in order, and causes the events between them. The gate only parses the commands.
func TestDisasterRecovery(t *testing.T) {
	if os.Getenv("WHIPPET_SLOW") != "1" {
		t.Skip("a promotion waits for 30 s; set WHIPPET_SLOW=1")
	}
	program, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(program)+":"+os.Getenv("PATH"))
	blocks := readPage(t, "backup.md").section(t, "Keep a standby cluster").blocks("sh|toml")
	if len(blocks) != 7 {
		t.Fatalf("the page has %d blocks", len(blocks))
	}
	user, profile, create, failOver, remove, reverse, promote := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4], blocks[5], blocks[6]
	s := &sites{t, regexp.MustCompile(`tls = .*`).ReplaceAllString(profile, "insecure = true"), t.TempDir(), map[string]*whippettest.Server{}}
	s.startEmpty("east")
	s.startEmpty("west")
	s.run(`export WHIPPET_CONNECT=$EAST
		whippet stream create shop; whippet topic create shop orders 1; whippet message send shop orders -p 0 a b c
		whippet consumer-group create shop orders billing; whippet consumer-offset set billing shop orders 0 1 -k cg
		whippet group seek shipping --to end --topics shop.orders
		whippet acl add --allow-principal shipper --operation read --topic shop.orders --group shipping`)

	s.run(user+create, "No differences in 3 records")
	s.await("whippet --connect $WEST group list", "shipping")
	s.await("whippet --connect $WEST --json consumer-offset get billing shop orders 0 -k cg || true", `"stored_offset":1`)
	s.run("whippet --connect $WEST mirror pause east; whippet --connect $EAST message send shop orders -p 0 lost")
	s.nodes["east"].Stop()
	s.run("whippet --connect $WEST mirror resume east\n"+failOver, "Failed over 1 topic")
	s.run(`export WHIPPET_CONNECT=$WEST; whippet message send shop orders -p 0 d; whippet message poll shop orders --group billing -m 10`,
		"Polled 2 messages", "| c ", "| d ")

	s.nodes["east"].Restart()
	s.await("whippet --connect $WEST mirror status east", "1 stranded offset")
	s.run(remove)
	s.startEmpty("east")
	s.run(reverse+promote, "Promoted 1 topic")
	s.run(`export WHIPPET_CONNECT=$EAST; whippet message send shop orders -p 0 e; whippet message poll shop orders --group billing -m 10
		whippet group list; whippet acl list`, "Polled 1 message ", "| e ", "shipping", "User:shipper")
}
