package apijson

// Context identifies the state of a partition. Clients take it from a reply and send it back with later requests.
type Context struct {
	Incarnation     uint64 `json:"incarnation"`
	OwnerGeneration uint64 `json:"owner_generation"`
	MetadataOp      uint64 `json:"metadata_op"`
}
