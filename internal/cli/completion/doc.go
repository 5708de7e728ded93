// Package completion implements "whippet completion", and answers the requests of its scripts.
package completion
