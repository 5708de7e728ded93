package coordinator

import (
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Class implements [replica.Vital]. Consumers continue on a full disk. The decision of a transaction is a remedy, since an open one
// blocks retention, and so is what shrinks the state.
func (w *Write) Class() nodedir.Class {
	_, body, _ := record.ParseControl(w.data)
	switch recordKind(body[0]) &^ trackedFlag {
	case recordDecide, recordDeleteGroup, recordExpire, recordForget:
		return nodedir.Remedy
	default:
		return nodedir.Session
	}
}
