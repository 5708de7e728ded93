package cli

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/output"
)

// loadFile parses the file of --apply, so that a mistake in it starts no node.
func (c *upCmd) loadFile(inv *invocation) (err error) {
	switch {
	case c.Apply != "":
		c.file, err = (&applyCmd{File: c.Apply}).load(inv)
	case inv.given["apply"]:
		err = badUsage("--apply must not be empty")
	}
	return err
}

// applyFile applies that file to the nodes that this command has started. The user's variables, context and sessions may be those of
// another cluster, so they take no part.
func (c *upCmd) applyFile(inv *invocation, nodes ...nodeInfo) error {
	if c.file == nil {
		return nil
	}
	local := *inv
	local.input.Flags = maps.Clone(inv.input.Flags)
	local.input.Flags["connect"] = c.connectionTo(nodes...)
	local.input.Flags["kafka-listener"] = strconv.FormatBool(c.customPassword)
	local.input.Given = connect.Names{"connect": true}
	local.input.Getenv = func(string) string { return "" }
	local.input.Session = func(string) string { return "" }
	if inv.out.JSON { // the one document of up is that of its nodes
		local.out = &output.Printer{Quiet: true}
	}
	defer local.close()
	local.trace = nil // inv closes it
	err := (&applyCmd{File: c.Apply, Yes: true}).apply(&local, c.file)
	if err != nil {
		return fmt.Errorf("--apply: %w\nTo run other commands on the existing data, start without --apply first", err)
	}
	return nil
}
