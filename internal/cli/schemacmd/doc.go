// Package schemacmd implements "whippet schema".
package schemacmd
