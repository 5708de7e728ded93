// Package argv rewrites the short forms that the grammar cannot express, such as a Kafka topic name in place of a stream and a topic, and
// decodes the values of flags.
package argv
