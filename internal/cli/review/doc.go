// Package review says what a change would delete, skip or repeat, and asks for confirmation.
package review
