// Package compat checks that this build is compatible with every release recorded in testdata, one directory per commit:
//
//   - The Go API of client, wire, server, objstore and whippettest has no incompatible change (apidiff).
//   - No command, flag, environment variable, configuration key, HTTP route, metric, label or Kafka API version is missing.
//     Each flag parses in each position.
//   - The Helm chart has each released value, and its schema accepts the same types.
//   - Data directories and backups that the release wrote open with all their contents, and accept writes. From commit c6ffc5cf on
//     they include a cluster that has grown, Kafka's groups and producers, compaction, compression and a journal that must be replayed.
//     From 3208f408 on they also include transactions, both group protocols, ACLs, quotas, queues, mirrors and tiered topics.
//     From 163dc45e on they also include renamed topics, recovered partitions, half-promoted mirrors and recovery points.
//     From 7aa29869 on they also include a schema registry, and an import from Iggy before its final pass.
//     From 48906eb5 on they also include delayed records, a pruned backup location and an unfinished restore of a topic.
//   - With WHIPPET_SLOW=1, a running cluster of the previous release, 0.7.0 (db26d107), is upgraded node by node under load. That
//     release is built from the git history, unless WHIPPET_TEST_BINARY_<commit> names its binary.
//
// A recording is never edited. To add one, run this on a clean checkout of the release, and commit the new directory:
//
//	TMPDIR=/dev/shm go test ./test/compat -run TestRecord -record "$(git rev-parse --short HEAD)"
//
// On another file system than the tests', the nodes of a fixture assume a power loss on every machine, not only after a reboot.
//
// Commit 109f44d predates this package. It was recorded with the same command, after copying this package, internal/cli/syntax.go,
// internal/config/known.go and the module's requirements into its tree. Commits c6ffc5cf, 163dc45e, 7aa29869 and 48906eb5 were
// recorded after copying only this package, 3208f408 after copying it without flags_test.go, and the process harness, and db26d107 after
// copying prune_test.go. The chart values of the releases before 7aa29869 were added later, from the charts of their commits.
package compat
