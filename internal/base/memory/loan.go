package memory

// lenders are the accounts from which a compaction pass borrows, with their percent of the process's memory. Each keeps at least half of
// its size, so it still admits a request of any size.
var lenders = [...]struct {
	account int
	percent int64
}{{Bodies, 4}, {Polls, 2}, {Served, 1}}

func loanPercent() (percent int64) {
	for _, l := range lenders {
		percent += l.percent
	}
	return percent
}

// CompactionLimit returns how much memory a compaction pass may use, including what it can borrow.
func CompactionLimit(all *Accounts) int64 {
	own := &all[Compaction]
	return min(own.Size+own.Size*loanPercent()/own.row.percent, own.row.most)
}

// ChargeCompaction charges n bytes to the account Compaction, and what exceeds its size to the lenders. It does not wait.
func ChargeCompaction(all *Accounts, n int64) (release func()) {
	borrowed := max(0, min(n, CompactionLimit(all))-all[Compaction].Size)
	charges := map[*Account]int64{}
	for _, l := range lenders {
		lender := &all[l.account]
		charges[lender] = min(borrowed*l.percent/loanPercent(), lender.Size/2)
		n -= charges[lender]
	}
	charges[&all[Compaction]] = n
	for account, bytes := range charges {
		account.Add(bytes)
	}
	return func() {
		for account, bytes := range charges {
			account.Give(bytes)
		}
	}
}
