// Command compare measures Whippet beside NATS JetStream and Apache Kafka, in turns within one run, each with its own
// clients, and prints a table with the ratios.
//
//	go run . [-with nats,kafka] [-whippet PATH] [-rounds 3] [-only produce-1kb-1,...] [-json FILE]
//
// It is a module of its own, so that what it needs never enters the product's. NATS's server and tool are built from the
// versions that go.mod pins, the jars of Kafka are those that kafka/pom.xml pins (java and mvn must be on the path), and
// Whippet is built from the checkout unless -whippet names a binary.
//
// All get the same payloads and batches of 1000 messages, one partition and no compression. None flushes a send before it is
// acknowledged, as is the default of each. Where a system has several clients the fastest is compared. A consumer reads what
// is stored already. With one message per send, each waits for its answer.
//
//	go run . gateway [-nodes 1,3] [-only 1kb-zstd,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The gateway comparison runs the same franz-go client against Whippet's Kafka gateway and against Apache Kafka, on one node and on
// three, and prints each ratio beside its target. It needs Linux.
package main
