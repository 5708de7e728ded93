// Package iggyimport copies a running Apache Iggy server into a Whippet cluster. It reads with Iggy's public commands, and writes with
// those of a restore, which keep ids, offsets and times.
//
// A run takes an inventory of the source, plans against the target's catalog, and compares the last message of each partition on both
// sides. Only then does it write. An ordinary run creates streams and topics, without retention, and appends messages. A final run then
// takes a second inventory. If that equals the first, it copies groups, offsets and users, and enables retention. That needs the
// consent of the operator if copied messages are beyond the limits.
//
// All progress is in the target, so a run can end anywhere:
//
//   - A stream, topic, partition or user is the source's if it has the same id and creation time.
//   - A partition continues after its last message. Every poll reads that message again, to notice a source that has replaced it.
//   - A topic has the derived option import_pending until the last step of a final run. Once any topic lacks it, the import is finished,
//     and creates no further stream, topic or user: a missing one may have been deleted on purpose.
//     While a topic has the option, the target refuses to append to it, resize it or purge it.
//   - Users are created in the order of their ids, and never changed. The option's value records each attempt beforehand.
//   - Committed offsets follow the source while their topic has the option. Afterwards they only advance.
package iggyimport
