// Package streamcmd implements "whippet stream".
package streamcmd
