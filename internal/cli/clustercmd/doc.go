// Package clustercmd implements "whippet cluster", and the other commands that inspect a server: client, me, options, ping, snapshot,
// stats, top and version.
package clustercmd
