package http

import (
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/wire"
)

// misnamed is the error of a request that gives something a name of a wrong length; 0 = it does not. Most names could not be encoded for
// the broker, which then could not tell what is wrong with the request.
func misnamed(q wire.Request) wire.ErrorCode {
	check := func(name string, least, most int, code wire.ErrorCode) wire.ErrorCode {
		if len(name) >= least && len(name) <= most {
			return 0
		}
		return code
	}
	switch q := q.(type) {
	case *wire.CreateStream:
		return check(q.Name, 1, 255, wire.ErrInvalidStreamName)
	case *wire.UpdateStream:
		return check(q.Name, 1, 255, wire.ErrInvalidStreamName)
	case *wire.CreateTopic:
		return check(q.Name, 1, 255, wire.ErrInvalidTopicName)
	case *wire.UpdateTopic:
		return check(q.Name, 1, 255, wire.ErrInvalidTopicName)
	case *wire.CreateConsumerGroup:
		return check(q.Name, 1, 255, wire.ErrInvalidConsumerGroupName)
	case *wire.CreatePersonalAccessToken:
		return check(q.Name, 3, 30, wire.ErrInvalidPersonalAccessTokenName)
	case *wire.CreateUser:
		if q.Status == wire.UserInactive {
			return check(q.Username, 1, credential.MaxExternalName, wire.ErrInvalidUsername)
		}
		return check(q.Username, credential.MinUsername, credential.MaxUsername, wire.ErrInvalidUsername)
	case *wire.UpdateUser:
		if q.Username != nil {
			return check(*q.Username, credential.MinUsername, credential.MaxUsername, wire.ErrInvalidUsername)
		}
	}
	return 0
}
