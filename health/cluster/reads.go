package cluster

// Reads is the result of several linearizable reads through a member.
type Reads struct {
	Count         int     `json:"count"` // successful reads
	MinSeconds    float64 `json:"minSeconds"`
	MedianSeconds float64 `json:"medianSeconds"`
	MaxSeconds    float64 `json:"maxSeconds"`
	Error         string  `json:"error,omitempty"` // of the read that failed
	Denied        bool    `json:"-"`               // the last read was confirmed, but has returned no result to the caller

	ByLearner bool  `json:"-"` // the read failed because the member is a learner
	Revision  int64 `json:"-"` // at the last read; 0 if it is unknown
	ByOther   bool  `json:"-"` // another member answered, so this member's state is unknown
	Elsewhere bool  `json:"-"` // the other member belongs to this cluster, which therefore has quorum
}

// Served reports whether the cluster has confirmed one of the reads.
func (r *Reads) Served() bool { return r != nil && (r.Count > 0 || r.Elsewhere) }
