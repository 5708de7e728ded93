package route

import (
	"errors"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// Statuses of forwarded reads from tiered storage, which clients never see. The primary does not wait for a load, because the sender holds
// memory for the reply during the call. The sender repeats the read.
const (
	statusLoading          wire.ErrorCode = 9233
	statusStoreUnavailable wire.ErrorCode = 9234
)

// peerStatus returns the status with which another node is told of an error.
func peerStatus(err error) wire.ErrorCode {
	switch {
	case errors.Is(err, store.ErrLoading):
		return statusLoading
	case errors.Is(err, store.ErrStoreUnavailable):
		return statusStoreUnavailable
	}
	return wire.StatusOf(err)
}

// peerError reverses peerStatus.
func peerError(code wire.ErrorCode) error {
	switch code {
	case statusLoading:
		return store.ErrLoading
	case statusStoreUnavailable:
		return store.ErrStoreUnavailable
	}
	return code
}
