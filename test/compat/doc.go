// Package compat checks the promises to earlier releases. testdata has one directory per release, named after its commit.
//
//   - Data directories and backups that a release wrote open with all their contents, and accept writes. From commit c6ffc5cf on
//     they include a cluster that has grown, Kafka's groups and producers, compaction, compression and a journal that must be replayed.
//     From 3208f408 on they also include transactions, both group protocols, ACLs, quotas, queues, mirrors and tiered topics.
//     From 163dc45e on they also include renamed topics, recovered partitions, half-promoted mirrors and recovery points.
//     From 7aa29869 on they also include a schema registry, and an import from Iggy before its final pass.
//     From 48906eb5 on they also include delayed records, a pruned backup location and an unfinished restore of a topic.
//   - Each metadata log in them, replayed from its first entry, gives the checkpoints that the release wrote.
//   - What the user manual of the previous release shows still exists, or has a step in UPGRADING.md (testdata/interface.txt).
//   - With WHIPPET_SLOW=1, a running cluster of the previous release is upgraded node by node under load. That release is built from
//     the git history, unless WHIPPET_TEST_BINARY_<commit> names its binary.
//
// The nodes of a fixture were killed, with entries after their last checkpoints, unless its name ends with "-stopped". Up to db26d107,
// those with that ending were recorded later, from builds of the releases with newer libraries.
//
// A fixture is never edited. CONTRIBUTING.md says how to record a release. The command puts the nodes on /dev/shm: on another file
// system than the tests', they assume a power loss on every machine, not only after a reboot.
package compat
