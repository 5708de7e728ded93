// Package groupcmd implements the commands for consumers and their offsets: group, consumer, consumer-group and consumer-offset.
package groupcmd
