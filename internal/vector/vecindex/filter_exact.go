package vecindex

import "math"

// SearchAmong is an exact Search among the rows with the given distinct keys, which another index has found.
// unknown has the keys for which this index has no vector at the snapshot; the caller reads those rows.
func (v *View) SearchAmong(q Query, keys []string) (found Found, unknown []string, err error) {
	rows := make([]*row, len(keys))
	v.x.mu.Lock()
	for i, key := range keys {
		rows[i] = v.x.mu.rows[key]
	}
	v.x.mu.Unlock()
	candidates := make([]bounded, 0, len(rows))
	for i, r := range rows {
		if r == nil || !r.visible(q.At) || r.list == Void {
			unknown = append(unknown, keys[i])
		} else {
			candidates = append(candidates, boundedRow(float32(math.Inf(-1)), i, false))
		}
	}
	q.Memo = nil // it is keyed by row ids, which this temporary list lacks
	s := v.begin(q, nil)
	if err := s.compare(&list{rows: rows, ids: make([]uint32, len(rows))}, candidates); err != nil {
		return Found{}, nil, err
	}
	s.sortHits()
	if s.noteDeletedHits(); s.wantsVoid() {
		err = s.void(s.undefined)
	}
	return s.Found, unknown, err
}
