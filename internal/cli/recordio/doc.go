// Package recordio reads records from lines of input and writes them as lines, for the commands that produce and consume.
package recordio
