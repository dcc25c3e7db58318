package jobs

import (
	"strings"

	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// FailedBackup is a backup job whose last run has failed. Without Endpoints and Domain, it saves the etcd of this machine.
type FailedBackup struct {
	Job       string
	Run       *Run
	Endpoints []string
	Domain    string // whose SRV records list the endpoints
}

// FailedBackups returns those of the file that are not off. It asks no scheduler, so it is quick enough for each check of health.
func (d Directory) FailedBackups() (failed []FailedBackup) {
	file, err := d.readJobs()
	if err != nil {
		return nil
	}
	for _, name := range file.Names() {
		own, _ := file.Settings(name, nil, nil) // a mistake in them makes the run fail
		kind, _ := kindOf(name, own)
		if kind != scheduler.Backup || own.First(jobfile.KeySchedule) == string(scheduler.Off) {
			continue
		}
		run := d.stateOf(name).recorded()
		if run != nil && (run.Result == Failed || run.Result == Killed) {
			s, _ := d.resolve(file, name, nil) // the settings that can be read still show the cluster
			failed = append(failed, s.failedBackup(run))
		}
	}
	return failed
}

func (s jobSettings) failedBackup(run *Run) FailedBackup {
	failed, address := FailedBackup{Job: s.name, Run: run}, s.selector()
	if address.flag == "context" && s.config != nil {
		address = selectorIn(s.config.Contexts[s.config.ContextName(address.value)])
	}
	switch address.flag {
	case "endpoints":
		failed.Endpoints = strings.Fields(strings.ReplaceAll(address.value, ",", " "))
	case "discovery-srv":
		failed.Domain = address.value
	}
	return failed
}
