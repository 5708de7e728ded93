package metadata

// CompressedBatches is the version from which partitions may hold compressed Iggy batches.
const CompressedBatches = 10
