// Command compare measures Whippet against Apache Kafka and NATS JetStream, in turns within one run, and prints Markdown tables of the
// medians and their ratios.
//
//	go run . [-with nats,kafka] [-nodes 1,3] [-only produce,durable-64,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// One load generator drives all systems through their Go clients, with the same payloads, batches and concurrency. Every node holds a
// replica. The throughput rows use one partition, and no system flushes before it acknowledges; in the durable rows all of them do.
// Creating topics and connecting are not timed, and a result counts only if the servers hold exactly the acknowledged number of messages.
// Each row goes to standard error when it is complete. The tables go to standard output at the end, also after an interrupt.
//
//	go run . gateway [-nodes 1,3] [-only 1kb-zstd,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The gateway comparison runs the same franz-go client against Whippet's Kafka gateway and against Apache Kafka, on one node and on
// three, and prints each ratio beside its target. It needs Linux.
//
//	go run . transactions [-nodes 1,3] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The transaction comparison uses the same client and clusters. It measures back-to-back transactions, their commits, and a read_committed
// consumer against an ordinary one.
//
//	go run . groups [-nodes 1,3] [-rounds 3] [-json FILE]
//
// The group comparison uses the same client and clusters, with the consumer protocol of KIP-848. It measures how long a tenth member waits
// for its partitions, and what happens meanwhile to those that the others keep.
//
//	go run . tools [-nodes 1,3] [-only 1kb,2000-partitions,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The tools comparison loads the same clusters with Kafka's ProducerPerformance and ConsumerPerformance, and with librdkafka (kcat must be
// on the path). Besides the servers' CPU time it reports that of the whole machine less the clients', so the machine must be otherwise
// idle. In these four comparisons, -before FILE measures another build of Whippet in place of Kafka.
//
//	go run . production [-systems kafka,whippet] [-only steady,catch-up,restart] [-rate N] [-chart FILE.svg] [-json FILE]
//
// The production comparison runs one cluster at a time, of three nodes with TLS. The Java client produces at half of Kafka's maximum, and
// two groups read the tail. It reports their latency and the servers' CPU time: undisturbed, beside a consumer that catches up, and through
// a rolling restart.
//
//	go run . mirror [-nodes 1,3] [-only copy,lag,forward,promote,memory] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The mirror comparison copies from one Kafka broker into Whippet, with a mirror and with MirrorMaker 2. It also measures forwarded writes,
// the write pause of a promotion, and memory while the source hangs.
//
//	go run . queues [-nodes 1,3] [-only share,native,latency] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The queue comparison measures how fast four workers acknowledge a backlog: with franz-go against Kafka's share groups, and with each
// system's Go client against NATS's work queues. It also compares the time from send to delivery with that of a long poll.
//
// This is a module of its own, so that its dependencies never enter the product's. go.mod pins NATS's server, kafka/pom.xml pins Kafka's
// jars (java and mvn must be on the path), and Whippet is built from the checkout unless -whippet names a binary. The servers keep their
// data under $TMPDIR.
package main
