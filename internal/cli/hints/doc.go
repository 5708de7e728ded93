// Package hints adds the cause and the next step to the error of a command.
package hints
