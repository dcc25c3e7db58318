package jobs

import (
	"cmp"
	"encoding/json"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
)

// FailedApply is a failure of job apply, after which no apply or run of the job has succeeded.
type FailedApply struct {
	Time  time.Time `json:"time"`
	Error string    `json:"error"`
	Next  string    `json:"next,omitempty"` // what the test run has printed, or what to do about the error
}

func (s state) failedApplyFile() string { return string(s) + ".failed" }

// readFailedApply returns the zero value if there is no readable record.
func (s state) readFailedApply() (f FailedApply) {
	raw, err := regular.ReadFile(s.failedApplyFile(), text.MaxFileSize)
	if err != nil || json.Unmarshal(raw, &f) != nil {
		return FailedApply{}
	}
	return f
}

// recordFailedApply keeps a failure for job list, because the installed job reads the refused settings all the same.
func (d Directory) recordFailedApply(name string, failure error) {
	if jobfile.CheckName(name) != nil || d.IsOfPlayground { // such a job is never installed
		return
	}
	state := d.stateOf(name)
	raw, err := json.Marshal(FailedApply{Time: d.Now().UTC(), Error: failure.Error(), Next: hint.Of(failure)})
	if err := cmp.Or(err, state.makeDirectory(), wholefile.Write(state.failedApplyFile(), raw, 0o600)); err != nil {
		d.Log.Warn("cannot record the failure of job %s, so job list will not show it: %v", name, err)
	}
}

// forgetFailedApply is for a job whose present settings have worked.
func (d Directory) forgetFailedApply(name string) {
	path := d.stateOf(name).failedApplyFile()
	if _, err := os.Lstat(path); err != nil {
		return
	}
	if err := removeFiles(path); err != nil {
		d.Log.Warn("job list will still show the last failure of job apply: %v", err)
	}
}
