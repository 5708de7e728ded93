// Package benchcmd implements "whippet bench".
package benchcmd
