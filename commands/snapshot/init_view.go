package snapshot

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/setup"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// setupReport is the result of snapshot init.
type setupReport struct {
	DryRun     bool              `json:"dryRun"`
	Changed    bool              `json:"changed"`    // this run has changed a setting or the job, or would without --dry-run
	Repository string            `json:"repository"` // as @NAME
	URL        string            `json:"url"`
	Settings   map[string]string `json:"settings"`           // of the repository, by flag
	Context    string            `json:"context,omitempty"`  // missing if the job finds its etcd by itself
	Files      []string          `json:"files"`              // with the settings, and the new ones of the job
	Variables  []string          `json:"variables"`          // the names of those that the job gets
	Key        string            `json:"key,omitempty"`      // the file with the secret key, if this machine has it
	NewKey     bool              `json:"newKey"`             // this run creates the key
	Backup     string            `json:"backup,omitempty"`   // the ID of the backup that was taken, or of the last one if nothing has changed
	Drilled    bool              `json:"drilled"`            // an etcd has started from that backup
	Schedule   string            `json:"schedule,omitempty"` // as --schedule takes it; missing without a job, or if no schedule has its times
	Job        *jobReport        `json:"job,omitempty"`      // missing without a job
	Alerts     []string          `json:"alerts,omitempty"`   // chat and ping, as far as the job has them, or will when it is scheduled
	CheckLines []string          `json:"checkLines"`         // for cron on the machine that checks the backups

	RestoreNeeds []string `json:"restoreNeeds,omitempty"` // in words: what a restore needs, and the directory of the settings lacks
	Unproven     []string `json:"unproven,omitempty"`     // in words: what this run could not prove for lack of permissions, memory or disk space
}

// jobReport is the job of this machine.
type jobReport struct {
	Scheduler  string    `json:"scheduler"`            // the timer, or the place with the cron line
	Tested     bool      `json:"tested"`               // this run has started the job as the scheduler will, and it has stored a backup
	LastRun    time.Time `json:"lastRun,omitzero"`     // before this run; if cron has no record of it, the time of the newest backup from this machine
	LastResult string    `json:"lastResult,omitempty"` // in words; missing if it is unknown
	NextRun    time.Time `json:"nextRun,omitzero"`
	Problem    string    `json:"problem,omitempty"` // why the job will not run
}

func (s *initRun) result() output.Result {
	r := setupReport{
		DryRun: s.flags.dryRun, Changed: s.hasNewSettings || s.job.IsChanged() || (s.flags.dryRun && !s.keepsSettings),
		Repository: s.named(), URL: s.plan.URL, Settings: settings.Context(s.repository().Settings).Shown(), Context: s.context,
		Files: append([]string{s.file.Path, s.variables.Path}, s.job.files...), Variables: slices.Sorted(maps.Keys(s.variables.Values)),
		Key: s.plan.Key, NewKey: s.plan.CreatesKey, Backup: s.backup, Drilled: s.drill != nil && s.drill.Level == repository.LevelRestored,
		CheckLines:   scheduler.CheckLines(s.file.Path, s.name, s.limit()),
		RestoreNeeds: s.plan.RestoreNeeds(s.variables.Values["SSL_CERT_FILE"]), Unproven: s.plan.Unproven, Alerts: s.job.Alerts(),
	}
	if schedule := s.job.Scheduled(); schedule != scheduler.Off {
		r.Schedule = schedule.String()
		r.Job = s.job.report(s.flags.dryRun)
	}
	return output.Result{
		JSON:   r,
		Table:  func() ([]string, [][]string) { return []string{"name", "value"}, s.rows(r) },
		Simple: func(w io.Writer) { s.writeReport(w, r) },
	}
}

// limit returns the age that the checks should allow.
func (s *initRun) limit() string {
	if s.flags.dryRun && s.job.Installs() {
		return s.job.Schedule.MaxAge()
	}
	if s.isFurther() && s.job.After.Schedule.LongestGap() > 0 {
		return s.job.After.Schedule.MaxAge()
	}
	return cmp.Or(s.variables.Values[scheduler.MaxAgeVariable], scheduler.Hourly.MaxAge())
}

func (j *setupJob) report(isDryRun bool) *jobReport {
	r := &jobReport{Scheduler: j.Scheduler.Name(), Tested: j.IsTested, LastRun: j.Before.Last, LastResult: j.Before.LastResult, Problem: j.After.Problem}
	if j.lastRun != nil && j.Before.Form == scheduler.Managed {
		r.LastRun, r.LastResult = j.lastRun.Start, j.lastRun.Sentence()
	}
	if j.needsLastBackup() {
		r.LastRun = j.lastBackup
	}
	if wouldChange := isDryRun && j.Installs() && !j.Before.Has(j.Schedule); !wouldChange {
		r.NextRun = j.After.Next.UTC()
	}
	return r
}

// showsOnly reports whether this run only shows a machine that is set up.
func (s *initRun) showsOnly() bool {
	return s.keepsSettings && s.flags.dryRun && s.job.Schedule == "" && !s.job.wanted.HasAlerts()
}

func (s *initRun) rows(r setupReport) (rows [][]string) {
	add := func(name, value string) {
		if value != "" {
			rows = append(rows, []string{name, value})
		}
	}
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		if s.plan.Matters(name) {
			settings = append(settings, name+"="+r.Settings[name])
		}
	}
	add("settings", codec.Abbreviate(strings.Join(settings, " ")))
	if s.flags.noPrune || s.plan.CannotDelete {
		add("retention", "none; another machine must prune")
	} else if !s.plan.HasRules() {
		add("retention", "none; to prune, add --keep-* rules")
	}
	add("context", r.Context)
	if r.DryRun && !s.keepsSettings {
		add("variables", strings.Join(r.Variables, " "))
		add("files", strings.Join(r.Files, " "))
	} else {
		add("files", s.file.Path+" "+s.variables.Path)
	}
	add("key", s.describeKey())
	if len(r.RestoreNeeds) > 0 {
		add("restore", "also needs what "+s.folder+" lacks: "+strings.Join(r.RestoreNeeds, "; "))
	}
	add("backup", s.describeBackup())
	for _, claim := range r.Unproven {
		add("unproven", claim)
	}
	add("alert", strings.Join(r.Alerts, ", "))
	add("schedule", s.describeSchedule(r.Job))
	if r.Job == nil {
		return rows
	}
	if s.job.TakesOver() {
		add("takeover", "the job is converted to use "+s.directory.Path(scheduler.JobsFile))
	}
	if schedule := s.job.Scheduled(); schedule.IsCron() {
		add("max age", schedule.ExplainMaxAge())
	}
	if s.job.Existed() {
		add("last run", s.describeLastRun(r.Job))
	}
	if r.Job.Problem != "" {
		add("next run", "NEVER, because "+r.Job.Problem)
	} else if !r.Job.NextRun.IsZero() {
		add("next run", output.Time(r.Job.NextRun))
	}
	return rows
}

func (s *initRun) describeKey() string {
	switch {
	case s.plan.Key == "":
		return "not on this machine"
	case s.plan.CreatesKey:
		return s.plan.Key + " (new)"
	}
	return s.plan.Key + " is still on this machine"
}

func (s *initRun) describeBackup() string {
	switch {
	case s.backup == "":
		return ""
	case s.plan.CannotRead:
		return s.backup + ", NOT verified; run the drill with credentials that may read"
	case s.drill != nil && s.level != repository.LevelRestored:
		return fmt.Sprintf("%s, verified without a drill (level: %s); run the drill on another machine", s.backup, s.drill.Level)
	case s.drill == nil:
		return s.backup + "; without the key, the drill is skipped"
	}
	verdict, _ := verdictOf(s.drill)
	if s.drill.Level == repository.LevelRestored {
		return s.backup + ", drill " + verdict
	}
	return fmt.Sprintf("%s, drill %s (level: %s)", s.backup, verdict, s.drill.Level)
}

func (s *initRun) describeSchedule(job *jobReport) string {
	if job == nil {
		return "off"
	}
	when := s.job.After.Times
	if schedule := s.job.Scheduled(); schedule != "" {
		when = schedule.Phrase()
	}
	if job.Tested {
		return when + ", by " + job.Scheduler + "; a test run has succeeded"
	}
	return when + ", by " + job.Scheduler
}

func (s *initRun) describeLastRun(job *jobReport) string {
	switch {
	case job.LastRun.IsZero() && s.job.needsLastBackup():
		return "unknown; found no recent backup from this machine"
	case job.LastRun.IsZero():
		return "none yet, apart from test runs"
	case s.job.needsLastBackup():
		return output.Time(job.LastRun) + " (time of this machine's newest backup)"
	}
	return strings.TrimSuffix(output.Time(job.LastRun)+", "+job.LastResult, ", ")
}

func (s *initRun) writeReport(w io.Writer, r setupReport) {
	place := s.named() + " at " + r.URL
	switch endsJob := s.keepsSettings && s.job.Schedule == scheduler.Off; {
	case s.showsOnly():
		output.Text(w, 2, place+" is set up")
	case s.isReused || (r.DryRun && !r.Changed && !endsJob):
		output.Text(w, 2, place+" is set up; nothing differs")
	case endsJob && !s.job.Existed():
		output.Text(w, 2, place+" has no job on this machine")
	case endsJob && r.DryRun:
		output.Text(w, 2, "Would disable the job of "+place)
	case endsJob:
		output.Lead(w, 2, output.Good, "Disabled ", "the job of "+place)
	case r.DryRun:
		output.Text(w, 2, "Would set up "+place+", and take a backup")
	default:
		output.Lead(w, 2, output.Good, "Set up ", place)
	}
	const width = len("variables: ")
	for _, row := range s.rows(r) {
		output.Lead(w, width, output.Neutral, fmt.Sprintf("%-*s", width, row[0]+":"), row[1])
	}
	if !store.IsRemote(r.URL) && !s.isInPlayground() {
		output.Text(w, 0, "Backups in a local directory are lost with this node. Mount the directory from another machine, or use a bucket.")
	}
	if !r.DryRun {
		fmt.Fprintln(w)
		if s.flags.noPrune || s.plan.CannotDelete {
			output.Advice(w, "prune: ", s.advisePruning())
		}
		output.Advice(w, "next: ", s.nextStep(r))
	}
}

// advisePruning says who must prune if the job does not.
func (s *initRun) advisePruning() string {
	command := []string{"etcdkit", "snapshot", "prune", s.named()}
	for _, rule := range setup.DefaultRules() {
		command = append(command, "--"+rule.Flag, rule.Value)
	}
	return "this machine deletes no backup. Prune regularly on a machine whose credentials may read and delete:" +
		hint.Command(append(command, "--config", s.file.Path)...)
}

// nextStep returns the most urgent step. The guide has all of them.
func (s *initRun) nextStep(r setupReport) string {
	switch {
	case s.isInPlayground():
		return "the key and the settings are deleted with the playground. Until then, you can save, list and verify backups:" +
			hint.Command("etcdkit", "snapshot", "list", s.named())
	case r.NewKey:
		return s.adviseKeyCopy() + "\n" + s.adviseJobs(r)
	case r.Key != "":
		return s.adviseJobs(r) + "\n" + s.adviseKeyCopy()
	}
	return s.adviseJobs(r)
}

// adviseKeyCopy is for every run that finds the secret key here, because the run that created it may have been interrupted.
func (s *initRun) adviseKeyCopy() string {
	files, unless := "the files in "+s.folder, ", unless you already have"
	if filepath.Dir(s.plan.Key) != s.folder {
		files = s.plan.Key + " and " + files
	}
	if s.plan.CreatesKey {
		unless = ""
	}
	return "copy " + files + " to your password manager" + unless + ": without the key, the backups are lost"
}

// adviseJobs returns the step that gets backups taken, and then checked.
func (s *initRun) adviseJobs(r setupReport) string {
	switch {
	case r.Job == nil:
		again := initCommand(s.name, "--schedule", "hourly")
		if s.flags.FlagSet.Changed("config") {
			again = append(again, "--config", s.file.Path)
		}
		return "no job on this machine takes these backups. To schedule one:" + hint.Command(again...)
	case r.Job.Problem != "":
		return "start " + s.job.starterName() + ", or no backup is taken"
	case s.job.NewLimit != "":
		return fmt.Sprintf("on the machine that checks the backups, set %s=%s in %s, or --max %[2]s in its cron line",
			scheduler.MaxAgeVariable, s.limit(), scheduler.VariablesFile)
	case r.Key == "" && !s.isFurther():
		return "check the backups on the machine that has the key, unless it already does:" +
			s.directory.Command("set", string(scheduler.Verify)) + s.directory.Command("set", string(scheduler.Age))
	case !r.Drilled || s.isFurther():
		return "check the backups regularly on a machine that has the key:" +
			hint.Command("etcdkit", "snapshot", "verify", s.named(), "--drill", "--config", s.file.Path)
	case len(s.job.missingChecks) == 0:
		return "to see the results of the jobs:" + s.directory.Command("list")
	}
	var next strings.Builder
	next.WriteString("to check the backups regularly:")
	for _, name := range s.job.missingChecks {
		next.WriteString(s.directory.Command("set", name))
	}
	return next.String()
}

// starterName returns what has to run for the job to start.
func (j *setupJob) starterName() string {
	if j.After.RecordsRuns {
		return j.Scheduler.Name()
	}
	return "cron"
}
