package restorecmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// dataTime prints the period that the restored data is from.
type dataTime restoreplan.Period

// dataTime returns the time of the restored data, or nil if it is unknown. rewound means that the snapshot has later revisions.
func (s *source) dataTime(rewound bool) *dataTime {
	return (*dataTime)(restoreplan.PeriodOf(s.opened, rewound))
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
