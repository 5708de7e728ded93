// Package connect decides where the CLI connects and which credentials may go there, and opens that connection. [Decide] turns an [Input]
// into a [Plan], without I/O other than the input's lookups. [Plan.Dial] connects.
//
// The server and the user are decided separately, on four levels: the command line, WHIPPET_CONNECT, the active context, the defaults.
// --connect on the command line decides both. Without it the first of the other levels that says anything is the base, and options on the
// command line replace their part of it: an address, the TLS settings, or all credentials. --command-config stands for the options that its
// file has, and yields to the others on its level. A connection string without credentials decides only the server.
//
// A saved session, a provider's token, a stored token and the root login of a local node go only to the address for which they were found.
// From there, [Plan.DialKafka] and [Plan.DialRegistry] follow the cluster to its other listeners.
package connect
