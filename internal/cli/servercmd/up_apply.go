package servercmd

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/whippetmq/whippet/internal/cli/applycmd"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
)

// loadFile parses the file of --apply, so that a mistake in it starts no node.
func (c *UpCmd) loadFile(inv *core.Invocation) (err error) {
	switch {
	case c.Apply != "":
		c.file, err = (&applycmd.Cmd{File: c.Apply}).Load(inv)
	case inv.Given["apply"]:
		err = core.BadUsage("--apply must not be empty")
	}
	return err
}

// applyFile applies that file to the nodes that this command has started. The user's variables, context and sessions may be those of
// another cluster, so they take no part.
func (c *UpCmd) applyFile(inv *core.Invocation, nodes ...NodeInfo) error {
	if c.file == nil {
		return nil
	}
	local := *inv
	local.Input.Flags = maps.Clone(inv.Input.Flags)
	local.Input.Flags["connect"] = c.connectionTo(nodes...)
	local.Input.Flags["kafka-listener"] = strconv.FormatBool(c.customPassword)
	local.Input.Given = connect.Names{"connect": true}
	local.Input.Getenv = func(string) string { return "" }
	local.Input.Session = func(string) string { return "" }
	if inv.Out.JSON { // the one document of up is that of its nodes
		local.Out = &output.Printer{Quiet: true}
	}
	defer local.Close()
	local.Trace = nil // inv closes it
	err := (&applycmd.Cmd{File: c.Apply, Yes: true}).Apply(&local, c.file)
	if err != nil {
		return fmt.Errorf("--apply: %w\nTo run other commands on the existing data, start without --apply first", err)
	}
	return nil
}
