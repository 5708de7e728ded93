// Package cli is the command line of Whippet. It has the root of the grammar and the entry point, [Run]. The commands are in its
// subdirectories, from top to bottom:
//
//	argv, help, hints, completion     what happens before and after any command
//	topiccmd, groupcmd, queuecmd, …   one package per command group; grammar.go says which has a command
//	review, recordio, serde, lookup   what several groups share: confirmations, lines of records, schemas, queries
//	core, render                      the invocation, global flags, arguments and errors; texts and JSON documents
//	connect, output, contexts, …      connections, the printer, and stored settings and secrets
//
// A group imports another only if its commands are built from that one's, as "apply" is. test/architecture has the order.
//
// To add:
//   - A flag: add a field to the command's struct, such as topicCreateCmd in topiccmd/topic.go. Global flags are in core/globals.go.
//   - A command: add a struct with a method Run(*core.Invocation), and a field for it in its group's struct, such as topiccmd.Cmd. It
//     embeds core.TopicArgs to take a topic, and needs an example in help/tasks.go.
//   - A group: add a package, a field in grammar.go, and its place in test/architecture/imports_test.go.
//
// Then run "make docs". A unit test belongs in the package that it tests. A test that runs command lines needs the whole grammar, so it
// belongs here, as do the scripts in testdata/script.
//
// Names, aliases, flags and outputs are those of Iggy's CLI; what is ours beside them (up, server,
// bench, debug, --json, --connect, offset as an alias, --follow, --lines) does not collide with it.
//
// Invariants:
//   - [Run] touches nothing global: arguments, environment and the three streams come in, an exit code goes out.
//   - Results go to stdout, everything else to stderr. Exit codes: 0 done (also for "was not found"), 1 failed,
//     2 wrong usage.
//   - A command is a struct of flags with one Run method; it gets everything it needs from a [core.Invocation].
package cli
