package backup

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
)

// setupReport is the result of snapshot init.
type setupReport struct {
	DryRun     bool              `json:"dryRun"`
	URL        string            `json:"url"`
	Settings   map[string]string `json:"settings"`           // of the repository, by flag
	Context    string            `json:"context,omitempty"`  // missing if the job finds its etcd by itself
	Files      []string          `json:"files"`              // with the settings, and the new ones of the job
	Variables  []string          `json:"variables"`          // the names of those that the job gets
	Key        string            `json:"key,omitempty"`      // the file with the secret key, if this machine has it
	NewKey     bool              `json:"newKey"`             // this run creates the key
	Backup     string            `json:"backup,omitempty"`   // the ID of the backup that was taken
	Drilled    bool              `json:"drilled"`            // an etcd has started from that backup
	Schedule   string            `json:"schedule,omitempty"` // hourly or daily
	CheckLines []string          `json:"checkLines"`         // for cron on the machine that checks the backups
}

func (s *setup) result() output.Result {
	r := setupReport{
		DryRun: s.flags.dryRun, URL: s.repository.URL, Settings: config.Context(s.repository.Settings).Shown(), Context: s.context,
		Files: []string{s.file.Path, s.variables.Path}, Variables: slices.Sorted(maps.Keys(s.variables.Values)),
		Key: s.key, NewKey: s.createsKey, Backup: s.backup, Drilled: s.backup != "" && s.key != "", Schedule: string(s.flags.schedule),
		CheckLines: backupjob.CheckLines(s.variables.Path, cmp.Or(s.variables.Values[backupjob.MaxAgeVariable], backupjob.Hourly.MaxAge())),
	}
	if s.installation != nil {
		r.Files = append(r.Files, slices.Sorted(maps.Keys(s.installation.Files))...)
	}
	return output.Result{
		JSON:   r,
		Table:  func() ([]string, [][]string) { return []string{"name", "value"}, s.rows(r) },
		Simple: func(w io.Writer) { s.writeReport(w, r) },
	}
}

func (s *setup) rows(r setupReport) [][]string {
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		settings = append(settings, name+"="+r.Settings[name])
	}
	key, schedule := cmp.Or(r.Key, "not on this machine, so the drill is skipped"), "not set by this run; add --schedule hourly or daily"
	if r.NewKey {
		key += " (new)"
	}
	if s.installation != nil {
		schedule = r.Schedule + ", by " + s.installation.Name
	}
	rows := [][]string{
		{"settings", strings.Join(settings, " ")},
		{"variables", strings.Join(r.Variables, " ")},
		{"files", strings.Join(r.Files, " ")},
		{"key", key},
		{"schedule", schedule},
	}
	if r.Context != "" {
		rows = append(rows, []string{"context", r.Context})
	}
	if !s.hasRules() {
		rows = append(rows, []string{"retention", "none, because the repository had backups; to prune, add --keep-* rules"})
	}
	return rows
}

func (s *setup) writeReport(w io.Writer, r setupReport) {
	if r.DryRun {
		output.Text(w, 2, "Would set up "+mainRepository+" at "+r.URL+", and take a backup")
	} else {
		fmt.Fprintln(w)
		output.Lead(w, 2, output.Good, "Set up ", mainRepository+" at "+r.URL)
	}
	const width = len("variables: ")
	for _, row := range s.rows(r) {
		output.Lead(w, width, output.Neutral, fmt.Sprintf("%-*s", width, row[0]+":"), row[1])
	}
	if r.DryRun {
		return
	}
	fmt.Fprintln(w)
	output.Advice(w, "", "To use "+mainRepository+" in a shell, load the variables of the job:"+s.variables.LoadCommand())
	if r.Key != "" {
		fmt.Fprintln(w)
		output.Advice(w, "next: ", s.moveKey())
	}
	fmt.Fprintln(w)
	s.writeChecks(w, r.CheckLines)
}

// moveKey returns the step that only the operator can take. Its mkdir fails if the copy could replace another key.
func (s *setup) moveKey() string {
	const why = "without the key, the backups are lost. Put a copy into your password manager, and move it to a machine outside the cluster"
	if s.folder != s.machine.Root+backupjob.SystemFolder || filepath.Dir(s.key) != s.folder {
		return why + ". That machine needs " + s.key + " and the files above, under the same paths."
	}
	return why + ", here called vault:" + hint.Command("ssh", "root@vault", "mkdir", s.folder) + " &&" +
		hint.Command("scp", "-rp", s.folder, "root@vault:/etc/") + " && " + hint.ShellLine("rm", s.key)
}

func (s *setup) writeChecks(w io.Writer, lines []string) {
	text := "Check the backups on the machine that has the key"
	if !store.IsRemote(s.repository.URL) {
		text = "Mount the folder on the machine that has the key, and check the backups there"
	}
	if s.folder == s.machine.Root+backupjob.SystemFolder && store.IsRemote(s.repository.URL) { // the services cannot write to every folder
		text += ":" + hint.Command("systemctl", "enable", "--now", "etcdkit-verify.timer", "etcdkit-age.timer") + "\nor"
	}
	output.Advice(w, "", text+" with these lines in /etc/cron.d/etcdkit:")
	for _, line := range lines { // cron cannot continue a line
		output.Commands(w, hint.Indent+output.Printable(line))
	}
}
