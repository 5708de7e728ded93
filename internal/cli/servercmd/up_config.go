package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// load checks the flags together with the user's variables.
func (c *UpCmd) load(inv *core.Invocation, kafkaPort int) (up *config.Up, err error) {
	var o config.Options
	u := config.UpOptions{Host: c.Host, KafkaPort: kafkaPort, Listen: strings.Join(c.Listen, ","), Advertise: strings.Join(c.Advertise, ",")}
	if inv.Given["data"] {
		o.Data = c.Data
	}
	if inv.Given["base-port"] {
		u.TCPPort = &c.BasePort
	}
	if c.WithRegistry {
		u.RegistryPort = c.registryPorts[0]
	}
	if c.AdvertiseFile != "" {
		_, _ = fmt.Fprintf(inv.Stderr, "Waiting for the advertised address in %s.\n", c.AdvertiseFile)
		if u.Advertise, err = awaitText(inv.Ctx, c.AdvertiseFile); err != nil {
			return nil, fmt.Errorf("--advertise-file: %w", err)
		}
	}
	if up, err = config.LoadUp(o, u); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return up, nil
}

// awaitText returns the text of a file once it has some.
func awaitText(ctx context.Context, file string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, startLimit, fmt.Errorf("nothing was written to %s within %v", file, startLimit))
	defer cancel()
	for {
		b, err := textfile.Read(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if text := strings.TrimSpace(string(b)); text != "" {
			return text, nil
		}
		if !clock.Sleep(ctx, 10*time.Millisecond) {
			return "", context.Cause(ctx)
		}
	}
}

// shareVariables saves the user's variables, and returns the flags with which each node reads them instead of .env. A node that is
// restarted from another shell or directory then has the same configuration.
func (c *UpCmd) shareVariables(up *config.Up) (flags [][]string, err error) {
	for node := range c.nextNumber() {
		name, text := "nodes.env", up.Dotenv
		if c.WithRegistry { // the founders share one configuration file, which has no such port for each
			host, _, _ := net.SplitHostPort(up.Config.SchemaRegistry.Address)
			name = localnode.NodeName(node) + ".env"
			text += fmt.Sprintf("WHIPPET_SCHEMA_REGISTRY_ADDRESS='%s'\n", net.JoinHostPort(host, strconv.Itoa(c.registryPorts[node])))
		}
		file, err := filepath.Abs(filepath.Join(c.Data, name))
		if err == nil {
			err = os.WriteFile(file, []byte(text), 0o600)
		}
		if err != nil {
			return nil, err
		}
		flags = append(flags, []string{"--env-file", file})
	}
	return flags, nil
}

// printReport shows what the nodes would only write to their log files.
func printReport(w io.Writer, report *config.Report) {
	for _, n := range report.Notes {
		title := "Note"
		if n.Level >= slog.LevelWarn {
			title = "Warning"
		}
		line := title + ": " + n.Text
		for i := 0; i+1 < len(n.Args); i += 2 {
			line += fmt.Sprintf("; %v: %v", n.Args[i], n.Args[i+1])
		}
		_, _ = fmt.Fprintln(w, line)
	}
}

// makeSubdirectory returns an absolute path.
func makeSubdirectory(parent, name string) (string, error) {
	dir, err := filepath.Abs(filepath.Join(parent, name))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	return dir, err
}
