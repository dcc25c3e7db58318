//go:build full

package snapshot_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// The commands of the guide carry an encrypted repository away, and back.
func TestTheRecipeForResticAndRclone(t *testing.T) {
	recipe := guide.Text(t, "../../docs/backups.md#with-restic-or-rclone")
	for _, program := range []string{"restic", "rclone"} {
		t.Run(program, func(t *testing.T) {
			need.Program(t, program)
			g, dir := startGeneration(t, ""), t.TempDir()
			do := lineChecker(t, dir, g.Endpoints()[0])
			key := regexp.MustCompile(`age1\w+`).FindString(do(0, "snapshot keygen DIR/key", ""))
			for _, value := range []string{"old", "new"} {
				do(0, "put state "+value, "")
				do(0, "snapshot save DIR/etcd/ --compress zstd --encrypt-to "+key, "")
			}
			here := strings.NewReplacer("/root/fetched/var/backups", dir+"/fetched"+dir, "/root", dir, "/var/backups", dir)
			lines := regexp.MustCompile(`(?m)^`+program+` .*`).FindAllString(recipe, -1)
			if len(lines) != 2 {
				t.Fatalf("want a command for each direction, got %q", lines)
			}
			if program == "restic" {
				lines = append([]string{"restic init"}, lines...)
			}
			for _, line := range lines {
				cmd := exec.CommandContext(t.Context(), "sh", "-c", here.Replace(line))
				cmd.Dir, cmd.Env = dir, []string{
					"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "RESTIC_REPOSITORY=" + dir + "/away", "RESTIC_PASSWORD=test",
					"RCLONE_CONFIG_OFFSITE_TYPE=alias", "RCLONE_CONFIG_OFFSITE_REMOTE=" + dir + "/away",
				}
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("%s: %v\n%s", line, err, out)
				}
			}
			if err := os.RemoveAll(dir + "/etcd"); err != nil {
				t.Fatal(err)
			}
			source := here.Replace(regexp.MustCompile(`node restore (\S+)`).FindStringSubmatch(recipe)[1])
			do(0, "snapshot restore "+source+" --identity DIR/key --data-dir DIR/restored", "")
			do(0, "db get DIR/restored state", "^new")
		})
	}
}
