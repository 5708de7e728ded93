// Package topiccmd implements "whippet topic".
package topiccmd
