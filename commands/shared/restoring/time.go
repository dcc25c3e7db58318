package restoring

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// dataTime is the period that the restored data is from. An edge is zero if it is unknown.
type dataTime struct {
	Earliest time.Time `json:"earliest,omitzero"`
	Latest   time.Time `json:"latest,omitzero"`
}

// dataTime returns the time of the restored data, or nil if it is unknown. rewound means that the snapshot has later revisions.
func (s *source) dataTime(rewound bool) *dataTime {
	switch {
	case !s.opened.After.IsZero():
		return &dataTime{s.opened.After, s.opened.At}
	case !s.opened.At.IsZero():
		return &dataTime{s.opened.At, s.opened.At}
	case s.opened.Manifest == nil || s.Changes != nil:
		return nil
	case rewound:
		return &dataTime{Latest: s.opened.Manifest.CreatedAt}
	}
	return &dataTime{s.opened.Manifest.CreatedAt, s.opened.Manifest.CreatedAt}
}

// String returns one time, or both edges if they are in different seconds.
func (d *dataTime) String() string {
	switch {
	case d.Earliest.IsZero():
		return "before " + output.Time(d.Latest)
	case d.Latest.IsZero():
		return "after " + output.Time(d.Earliest)
	case d.Earliest.Unix() == d.Latest.Unix():
		return output.Time(d.Latest)
	}
	day := d.Earliest.Local().Format(time.DateOnly) + " "
	return "between " + output.Time(d.Earliest) + " and " + strings.TrimPrefix(output.Time(changelog.RoundUp(d.Latest)), day)
}

// withAge is String with the age of the data.
func (d *dataTime) withAge(now time.Time) string {
	at := changelog.Later(d.Earliest, d.Latest)
	if at.After(now) { // the clocks disagree
		return d.String()
	}
	return fmt.Sprintf("%s (%s ago)", d, output.Elapsed(now.Sub(at)))
}
