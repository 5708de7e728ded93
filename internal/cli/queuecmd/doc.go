// Package queuecmd implements "whippet queue".
package queuecmd
