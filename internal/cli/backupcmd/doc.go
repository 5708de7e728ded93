// Package backupcmd implements "whippet backup".
package backupcmd
