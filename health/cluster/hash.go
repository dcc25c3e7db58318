package cluster

// Hashes is the comparison of the members' data at one revision.
type Hashes struct {
	Revision int64        `json:"revision"` // 0 when nothing could be compared
	Result   HashResult   `json:"result"`
	Members  []MemberHash `json:"members"`
	// Ahead describes members whose newest revisions differ, although their data is equal
	// at Revision or cannot be compared there.
	Ahead string `json:"ahead,omitempty"`
	// Behind describes a member that does not apply the entries that others have applied.
	Behind string `json:"behind,omitempty"`
}

// MemberHash is the hash of a member's data up to a revision.
type MemberHash struct {
	Member          string `json:"member"`
	Endpoint        string `json:"endpoint"`
	Hash            uint32 `json:"hash"`
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	// NewestRevision is set for members that have applied the same entries but are at
	// different revisions.
	NewestRevision int64  `json:"newestRevision,omitempty"`
	Error          string `json:"error,omitempty"`
}

// HashResult is the result of a comparison of hashes.
type HashResult string

// HashesEqual and HashesDiffer need at least two members with a hash for the same revision and
// compact revision. HashesSingle is a cluster with one voter, which has nothing to compare.
const (
	HashesEqual   HashResult = "equal"
	HashesDiffer  HashResult = "differ"
	HashesUnknown HashResult = "unknown"
	HashesSingle  HashResult = "single"
)

// Divergence is the evidence that members have applied the same entries with different results.
type Divergence struct {
	Evidence  string
	Revisions map[uint64]int64 // by ID, of the members that have applied these entries
}
