// Package render formats the values, and defines the JSON documents, that several command groups print. It makes no request.
//
// The documents of --json, here and in the groups, have the names and shapes of the HTTP API. Times are microseconds since 1970 and sizes
// are bytes, as numbers. The ids and checksums of messages are strings, since many programs parse numbers as floats, which cannot
// represent them. An absent limit is a word.
package render
