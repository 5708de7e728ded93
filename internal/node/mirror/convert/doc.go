// Package convert turns the Fetch responses of a mirror's source into records for the local log. It does no I/O, and trusts no byte of a
// response.
//
// The records cover every offset, so the end of the local log is the position at the source:
//
//	a batch that a producer could have sent       a packed record with the same bytes
//	the same, of a committed transaction          a packed record without the transactional flag
//	a whole Iggy batch of a Whippet source        that batch
//	any other batch with visible records          sparse records, which neighbouring batches share
//	markers, aborted batches, missing offsets     gaps, unless a sparse record spans them
//
// A record has the source's leader epoch of its last offset, or none if no batch covered that offset: another replica of the source may
// still have such a batch, with any epoch.
package convert
