// Package core is what every command needs: the [Invocation] with its connection and credentials, the global flags, the types of
// arguments such as [TopicArgs], and the errors that decide an exit code.
//
// A change here recompiles all commands, so code that only some of them share belongs in a package above this one.
package core
