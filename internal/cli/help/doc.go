// Package help prints the overview and the help of each command. The examples, and the choice of featured commands and flags, are in
// tasks.go.
package help
