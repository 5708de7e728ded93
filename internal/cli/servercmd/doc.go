// Package servercmd implements the commands that run nodes: server and up.
package servercmd
