// Package tiercmd implements "whippet tier".
package tiercmd
