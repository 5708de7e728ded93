// Package recordbatch validates Kafka's record batches (message format 2) and converts between them and Iggy's batches. It does no I/O.
//
// A batch that passed [Check] can always be converted by [AppendMessages], and every Iggy batch can be converted by [AppendRecords], so
// that no stored message can stall a consumer. Converting a record to a message and back preserves key, value, headers and timestamp.
package recordbatch
