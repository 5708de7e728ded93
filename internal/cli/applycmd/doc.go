// Package applycmd implements "whippet apply".
package applycmd
