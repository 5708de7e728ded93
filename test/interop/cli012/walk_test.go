// Package cli012 runs the server commands of Iggy's CLI of protocol 0.12, unmodified. `make interop-cli-0.12` builds the CLI and runs it.
package cli012

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { harness.Main(m) }

// A script has a command per line, and after "=>" a regular expression for its output. A leading "!" means that the command must fail.
// "pat delete" fails after the server has deleted the token, because the CLI has no keyring here.
const (
	setUp = `
ping => Ping
stream create s => created
topic create s t 3 none 1day => created`

	produce = `
message send s t -p 0 -H k:string:v zero => Sent
message send s t -p 1 one => Sent
message send s t -p 2 two => Sent`

	walk = `
stats => Streams Count +\| 1
cluster metadata => (?i)leader
options topic => partition_resize_policy
options stream => encryption_key
options user => username
stream list => \| s
stream get s => Stream message count +\| 3
topic list s => \| t
topic get s t => Partitions count +\| 3
message poll s t 0 --first --show-headers => \| zero +\| v
message poll s t 1 --next --auto-commit -c reader => \| one
message poll s t 1 --next -c reader => Polled 0 messages
message poll s t 2 --last => \| two
message send s t -m key keyed => Sent
message send s t balanced => Sent
consumer-offset set reader s t 2 0 => Stored|set
consumer-offset get reader s t 2 => Stored offset +\| 0
consumer-offset set ext s t 0 99 --kind external-group => Stored|set
consumer-offset get ext s t 0 --kind external-group => Stored offset +\| 99
consumer-group create s t g => created
consumer-group list s t => \| g
consumer-group get s t g => Partitions count +\| 3
consumer-group delete s t g => deleted
partition create s t 2 => Created
partition delete s t 1 => Deleted
segment delete s t 0 1 => Deleted
topic update s t --name u --max-topic-size 2GB --reset message_expiry => updated
topic get s u => (?s)Partitions count +\| 4.*Message expiry +\| unlimited|Message expiry +\| unlimited.*Partitions count +\| 4
! topic update s u --set segment_size=1MiB => (?i)segment_size|updat
stream update s --name r => updated
user create alice secret1 => created
user name alice bob => updated
user status bob inactive => updated
user password bob secret1 secret2 => changed
user permissions bob -g read_streams => updated
user get bob => (?i)inactive
user list => bob
user delete bob => deleted
pat create token 1h => Token:
pat list => token
! pat delete token => No default store
pat list => Token Expiry Time \|\s+\+=+\+\s+\+[-+]+\s*$
client list => Client ID|No clients
! metadata changes => (?i)feature.*unavailable
topic delete r u => deleted
stream delete r => deleted`

	// connectionOnly is not for HTTP, which has no connection to describe and lets the root user be renamed, as in protocol 0.11.
	connectionOnly = `
me => Client ID
! user name iggy other => (?i)root
snapshot -o . => (?i)snapshot`
)

var keyringWarning = regexp.MustCompile(`.*keyring backend unavailable.*\n`)

func run(t *testing.T, script string, connection ...string) {
	t.Helper()
	home := t.TempDir()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		line, mustFail := strings.CutPrefix(strings.TrimSpace(line), "! ")
		words, want, _ := strings.Cut(line, " => ")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, program(t), "-u", whippettest.Username, "-p", whippettest.Password)
		cmd.Args = append(append(cmd.Args, connection...), strings.Fields(words)...)
		// The CLI must not find the user's contexts or keyring.
		cmd.Dir, cmd.Env = home, []string{"HOME=" + home, "DBUS_SESSION_BUS_ADDRESS=unix:path=" + filepath.Join(home, "none")}
		output, err := cmd.CombinedOutput()
		cancel()
		output = keyringWarning.ReplaceAll(output, nil)
		if (err != nil) != mustFail || !regexp.MustCompile(want).Match(output) {
			t.Errorf("iggy %s: %v, want %q in:\n%s", words, err, want, output)
		}
	}
}

func program(t *testing.T) string {
	t.Helper()
	path := os.Getenv("WHIPPET_INTEROP_IGGY_012")
	if path == "" {
		t.Skip("WHIPPET_INTEROP_IGGY_012 is not set: `make interop-cli-0.12` builds the CLI and sets it")
	}
	return path
}

func TestOneNode(t *testing.T) {
	program(t)
	for _, transport := range []string{"tcp", "quic", "ws", "http"} {
		t.Run(transport, func(t *testing.T) {
			at := whippettest.Start(t).Bound()
			script := setUp + produce + walk
			if transport != "http" {
				script += connectionOnly
			}
			run(t, script, "--transport", transport, "--tcp-server-address", at.TCP, "--quic-server-address", at.QUIC,
				"--websocket-server-address", at.WebSocket, "--http-api-url", "http://"+at.HTTP)
		})
	}
}

func TestSplitPrimariesAndAKilledNode(t *testing.T) {
	program(t)
	c := harness.New(t, harness.Options{Nodes: 3})
	first := []string{"--tcp-server-address", c.Node(0).Addr()}
	run(t, setUp, first...)
	c.MustPlace(t, wire.Name("s"), wire.Name("t"), 0, 1, 2)
	run(t, produce, first...)
	if err := c.Node(1).Kill(); err != nil {
		t.Fatal(err)
	}
	run(t, walk+connectionOnly, first...)
}
