package tablediff

// Checksum summarizes rows in any order, for a caller that reads both sides itself and only needs to
// know whether they are equal. Regions exchange it as JSON.
type Checksum struct {
	Rows int64  `json:"rows"`
	Sum  uint64 `json:"sum"`
}

// Add counts a row by its 64-bit hash. A sum, unlike XOR, does not let equal rows cancel out.
func (c *Checksum) Add(hash uint64) { c.Merge(Checksum{1, hash}) }

// Merge counts the rows of another checksum.
func (c *Checksum) Merge(other Checksum) { c.Rows, c.Sum = c.Rows+other.Rows, c.Sum+other.Sum }
