package coordinator

// useClass divides transactional ids by the number of their transactions. The classes are in the order of eviction.
type useClass uint8

const (
	usedOnce useClass = iota
	neverUsed
	usedRepeatedly
	useClasses
)

func (t *storedTransaction) useClass() useClass {
	switch {
	case t.number == 0:
		return neverUsed
	case t.reused:
		return usedRepeatedly
	}
	return usedOnce
}

// useList links the transactional ids of one owner and class in the order of their last records, for expiry and eviction.
type useList struct {
	oldest, newest *storedTransaction
	count          int
}

func (list *useList) push(t *storedTransaction) {
	if t.older, t.newer = list.newest, nil; t.older != nil {
		t.older.newer = t
	} else {
		list.oldest = t
	}
	list.newest = t
	list.count++
}

func (list *useList) remove(t *storedTransaction) {
	if t.older != nil {
		t.older.newer = t.newer
	} else {
		list.oldest = t.newer
	}
	if t.newer != nil {
		t.newer.older = t.older
	} else {
		list.newest = t.older
	}
	list.count--
}

// ownerIDs are the transactional ids of one owner.
type ownerIDs [useClasses]useList

func (ids ownerIDs) count() int {
	return ids[usedOnce].count + ids[neverUsed].count + ids[usedRepeatedly].count
}

func (ids ownerIDs) all(yield func(*storedTransaction) bool) {
	for _, list := range ids {
		for t := list.oldest; t != nil; t = t.newer {
			if !yield(t) {
				return
			}
		}
	}
}

// evictable leaves out the classes that are not the cause of a shortage, so that a job with a new id for each transaction displaces only
// ids like its own. At least one class remains.
func (ids ownerIDs) evictable() ownerIDs {
	total := ids.count()
	if 2*ids[usedRepeatedly].count > total {
		return ids
	}
	for class := range useClasses {
		if class == usedRepeatedly || 4*ids[class].count < total {
			ids[class] = useList{}
		}
	}
	return ids
}
