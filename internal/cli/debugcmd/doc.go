// Package debugcmd implements "whippet debug".
package debugcmd
