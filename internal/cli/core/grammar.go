package core

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// TakesValue reports whether a flag consumes a value. f may be nil.
func TakesValue(f *kong.Flag) bool { return f != nil && !f.IsBool() && !f.IsCounter() }

// FlagNamed finds a flag of a command or its parents by its name or an alias, or returns nil.
func FlagNamed(node *kong.Node, name string) *kong.Flag {
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			if f.Name == name || slices.Contains(f.Aliases, name) {
				return f
			}
		}
	}
	return nil
}

// FlagShort is [FlagNamed] for a letter.
func FlagShort(node *kong.Node, r rune) *kong.Flag {
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			if f.Short == r {
				return f
			}
		}
	}
	return nil
}

// ChildNamed finds a subcommand by its name or an alias, or returns nil.
func ChildNamed(node *kong.Node, name string) *kong.Node {
	for _, c := range node.Children {
		if c.Name == name {
			return c
		}
		for _, a := range c.Aliases {
			if a == name {
				return c
			}
		}
	}
	return nil
}

// PathOf is what a user types to reach the command of node. Kong's own path has the aliases in it, in brackets, which
// a shell refuses.
func PathOf(node *kong.Node) string {
	var words []string
	for n := node; n != nil && n.Type == kong.CommandNode; n = n.Parent {
		words = append(words, n.Name)
	}
	words = append(words, "whippet")
	slices.Reverse(words)
	return strings.Join(words, " ")
}

// CommandOf returns the path of a command without the program's name.
func CommandOf(node *kong.Node) string {
	return strings.TrimSpace(strings.TrimPrefix(PathOf(node), "whippet"))
}

// IdentOf is an argument of a command that names something, or nil.
func IdentOf(node *kong.Node, name string) *Ident {
	for _, p := range node.Positional {
		if id, ok := p.Target.Addr().Interface().(*Ident); ok && p.Name == name {
			return id
		}
	}
	return nil
}
