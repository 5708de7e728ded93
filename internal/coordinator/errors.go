package coordinator

import "errors"

// The errors of a [Leader]. Each has a code in Kafka's protocol.
var (
	ErrNotCoordinator        = errors.New("this node is not the group's coordinator")
	ErrUnavailable           = errors.New("the group's coordinator is not available")
	ErrUnauthorized          = errors.New("the user may not use the group")
	ErrInvalidGroupID        = errors.New("a group id must have 1 to 1,024 bytes of UTF-8")
	ErrNameTooLong           = errors.New("instance ids, protocol types and protocol names are limited to 1,024 bytes")
	ErrGroupNotFound         = errors.New("group not found")
	ErrGroupNotEmpty         = errors.New("the group has members")
	ErrGroupFull             = errors.New("the group or its coordinator has reached its size limit")
	ErrOffsetsFull           = errors.New("the coordinator has reached its size limit for offsets")
	ErrMetadataTooLarge      = errors.New("the metadata of an offset is limited to 4,096 bytes")
	ErrInvalidSessionTimeout = errors.New("the session timeout must be between 1 second and 30 minutes")
	ErrInconsistentProtocol  = errors.New("the member has no protocol in common with the group")
	ErrMemberIDRequired      = errors.New("the member must join again with the id that it was given")
	ErrUnknownMember         = errors.New("unknown member")
	ErrFencedInstance        = errors.New("another member has taken over the instance id")
	ErrIllegalGeneration     = errors.New("the generation is not the current one")
	ErrRebalancing           = errors.New("the group is rebalancing")
)
