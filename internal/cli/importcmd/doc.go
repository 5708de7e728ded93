// Package importcmd implements "whippet import".
package importcmd
