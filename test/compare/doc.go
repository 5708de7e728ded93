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
//	go run . tools [-nodes 1,3] [-only 1kb,2000-partitions,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The tools comparison loads the same clusters with Kafka's ProducerPerformance and ConsumerPerformance, and with librdkafka (kcat must be
// on the path). Besides the servers' CPU time it reports that of the whole machine less the clients', so the machine must be otherwise
// idle.
//
//	go run . capacity [-nodes 1,3] [-only 16x1kb,five-groups-tls,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The capacity comparison confines all servers to one core, and sends them requests that are encoded in advance from another. It warms
// Kafka up until its rates are steady, compares every batch with the one that was sent, and reports how busy each core was.
//
//	go run . ordinary [-nodes 1,3] [-only 6,300-group-tls,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The ordinary comparison has four producers send small keyed records at a fixed rate, and a consumer read the tail. It reports latency,
// and the servers' CPU time, context switches, reads and writes per record. Its floor is a set of processes that only pass the messages.
//
//	go run . operations [-nodes 1,3] [-only commit-16,10000-partitions,...] [-rounds 3] [-duration 1.5s] [-json FILE]
//
// The operations comparison has workers repeat one step each: a single send, a commit, a transaction, the acknowledgement of jobs, or the
// creation of a topic. In these five comparisons, -before FILE measures another build of Whippet in place of Kafka.
//
//	go run . production [-systems kafka,whippet] [-only steady,catch-up,restart] [-rate N] [-chart FILE.svg] [-json FILE]
//
// The production comparison runs one cluster at a time, of three nodes with TLS. The Java client produces at half of Kafka's maximum, and
// two groups read the tail. It reports their latency and the servers' CPU time: undisturbed, beside a consumer that catches up, and through
// a rolling restart.
//
//	go run . iggy -iggy-bench FILE [-iggy-server FILE] [-before FILE,...] [-latency] [-nodes 1,3] [-only 1x100b-8,...] [-json FILE]
//
// The Iggy comparison runs the producers of Iggy's benchmark client against Whippet, Iggy's server and earlier releases of Whippet. Each
// figure is compared with the best of those releases.
//
// Except in the first comparison, each system has its default durability: Whippet flushes before it acknowledges, and Kafka and Iggy do
// not. -caching lists the systems that do not, so with an empty list all of them flush. -slow-volume keeps the data on an imitation of a
// cloud volume.
//
// This is a module of its own, so that its dependencies never enter the product's. go.mod pins NATS's server, kafka/pom.xml pins Kafka's
// jars (java and mvn must be on the path), and Whippet is built from the checkout unless -whippet names a binary. The servers keep their
// data under $TMPDIR.
package main
