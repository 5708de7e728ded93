package server

import (
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/scale"
)

// scaleCaches shrinks the caches in a simulation with small tables.
func scaleCaches(all *memory.Accounts) {
	for account, size := range map[*memory.Account]scale.Size{
		&all[memory.Cache]: scale.CacheBytes, &all[memory.Unpacked]: scale.CacheBytes, &all[memory.Indexes]: scale.IndexBytes,
		&all[memory.Remote]: scale.RemoteBytes,
	} {
		if part := int64(size.Or(0)); part > 0 {
			account.Size, account.Part = account.Size/account.Part*part, part
		}
	}
}
