package vecindex

// A statement whose snapshot may be stale must run again if it has passed over a newer version. Under
// steady writes an index nearly always has one, so a search reports only those that bear on its result.

// sees reports whether a candidate row is visible in the snapshot. It records one that is too new in
// Found.Newer.
func (s *search) sees(r *row) bool {
	s.noteNewer(r.created)
	return r.visible(s.At) || r.sharedAt(s.At)
}

// noteNewer records the time of a change, if the view has it and the snapshot does not.
func (s *search) noteNewer(at uint64) {
	if s.At < at && at <= s.v.newest {
		s.Newer = max(s.Newer, at)
	}
}

// noteDeletedHits records in Found.Newer the deletions of hits after the snapshot.
func (s *search) noteDeletedHits() {
	for _, h := range s.Hits {
		s.noteNewer(h.row.deleted.Load())
	}
}
