// Package logincmd implements the commands context, login, logout and session.
package logincmd
