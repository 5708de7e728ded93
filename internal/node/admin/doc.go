// Package admin assembles the commands of operators. Each subject is a package below this one, with a Service whose Config names all
// that it uses. A subject registers its handlers as rows of the command table of package broker: see [broker.Command].
//
// The binary protocol and the HTTP API reach a handler through that table. Kafka's admin API has other requests, so its gateway calls the
// exported operations of the subjects in [Service], as the handlers do.
//
// # Subjects
//
// A subject imports only those that come later in this list, and package handler, which has what several of them share.
//
//	healthcheck       cluster info, the health check and its findings
//	nodewatch         a node's warnings: disk, certificates, crashes, lost transactions
//	groupwatch        the trends of consumer groups, and their warnings
//	actioncheck       which actions a user interface may offer
//	pins              the pins of objects
//	backupadmin       export and restore
//	queueadmin        queues and scheduled messages
//	transactionadmin  transactions and blocked partitions
//	groupadmin        Kafka's consumer groups and their offsets
//	grouplag          consumer lag
//	topicadmin        topics by their Kafka names, their configs, and deleting records
//	mirroradmin       mirrors
//	tieradmin         tiered topics and the object store
//	placementadmin    moves, leadership, removing nodes, and recovering partitions
//	scrubadmin        verifying disks
//	activity          the traffic of nodes and topics
//	clusterstatus     the state of nodes, connections and replicas
//	shutdown          when a node may stop
//	accessadmin       ACLs, quotas and tokens
//
// # Adding a command
//
// Write the handler in the package of its subject, and add its row to a register method there. Package scrubadmin is the example to copy.
// If the handler needs another part of the node or another subject, add a field to the subject's Config, and set it in [New]. A new
// subject gets a line in [New] and in the list above, and a field in [Service] if a gateway or the server calls it.
//
// # Invariants
//
//   - A handler knows its client only as a [broker.Access], and may block without delaying the client's other requests.
//   - An operation that takes an Access writes its own audit event. It authorizes the user too, unless its comment says who does.
//   - An error whose reason is meant for the user is a [*wire.Refusal].
//   - No subject imports this package.
package admin
