// Package messagecmd implements "whippet message".
package messagecmd
