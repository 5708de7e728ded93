// Command whippet is a partitioned, replicated log server and the tools to work with it.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli"
)

// version is a variable so that the linker can set it: make VERSION=...
var version = client.Version

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), cli.StopSignals...)
	context.AfterFunc(ctx, stop) // a second signal does not wait for a command to end well
	code := cli.Run(ctx, cli.Process{
		Name:    strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe"),
		Args:    os.Args[1:],
		Stdin:   os.Stdin,
		Stdout:  os.Stdout,
		Stderr:  os.Stderr,
		Getenv:  os.Getenv,
		Version: version,
	})
	stop()
	os.Exit(code)
}
