// Package mirrorcmd implements "whippet mirror".
package mirrorcmd
