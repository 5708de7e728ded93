// Package kafkasuite runs Apache Kafka's published integration tests on Whippet, and compares their results with a list of expected
// failures. README.md explains how to run and extend it.
package kafkasuite
