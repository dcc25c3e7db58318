package jobs

import (
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// FailedBackups returns the last run of each backup job in the file that is not off, if that run has failed. It asks no
// scheduler, so it is quick enough for each check of health.
func (d Directory) FailedBackups() map[string]*Run {
	file, err := d.readJobs()
	if err != nil {
		return nil
	}
	failed := map[string]*Run{}
	for _, name := range file.Names() {
		own, _ := file.Settings(name, nil, nil) // a mistake in them makes the run fail
		kind, _ := kindOf(name, own)
		if kind != scheduler.Backup || own.First(jobfile.KeySchedule) == string(scheduler.Off) {
			continue
		}
		if run := d.stateOf(name).recorded(); run != nil && (run.Result == Failed || run.Result == Killed) {
			failed[name] = run
		}
	}
	return failed
}
