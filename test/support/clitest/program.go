package clitest

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

// Program returns a command line of one of the programs, as a process.
func Program(t *testing.T, name, endpoints, line string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, strings.Fields(line)...)
	cmd.Args[0] = name
	home := t.TempDir()
	cmd.Env = []string{"HOME=" + home, "XDG_STATE_HOME=" + home, "TERM=xterm", strings.ToUpper(name) + "_ENDPOINTS=" + endpoints}
	cmd.Env = slices.Concat(cmd.Env, Patient(cmd.Args...), machinetest.Environ(machinetest.New(t)))
	return cmd
}
