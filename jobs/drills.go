package jobs

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// DrillDirectories returns the directories in which a killed drill may have left its decrypted database: the temporary
// ones, those that the jobs of this user have by default, also removed jobs, and those that the file names.
func (d Directory) DrillDirectories() []string {
	variables, _ := scheduler.VariablesOf(d.Config) // the run reports an error
	directories := []string{os.TempDir(), variables["TMPDIR"]}
	cache := filepath.Dir(d.Machine.ScratchDirectory(d.job(string(scheduler.Verify))))
	entries, _ := os.ReadDir(cache) // it is missing without a verify job
	for _, entry := range entries {
		directories = append(directories, filepath.Join(cache, entry.Name()))
	}
	file, err := d.readJobs()
	if err == nil {
		for _, name := range file.Names() {
			own, _ := file.Settings(name, nil, nil)
			directories = append(directories, own.First("scratch"))
		}
	}
	return slices.DeleteFunc(directories, func(path string) bool { return !filepath.IsAbs(path) })
}
