// Package principal verifies client certificates and derives user names from them, as Apache Kafka does. ACLs that were written for a Kafka
// cluster name these users, so subjects and mapping rules give the same text as in Java.
package principal
