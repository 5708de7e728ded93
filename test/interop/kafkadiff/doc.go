// Package kafkadiff plays random sequences of requests on Whippet and on Apache Kafka, and compares the responses. README.md explains
// how to run and extend it.
package kafkadiff
