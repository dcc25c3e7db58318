package commands

import (
	"os"
	"path/filepath"
)

// guidesSection returns the section of the root's help page that says where the guides are on this machine.
func guidesSection() string {
	folder, found := findGuides()
	if !found {
		return "Guides\n  They are not installed with this program. You find them in the packages,\n  and in the folder docs of the tarball and of the source.\n"
	}
	return "Guides\n  " + folder + "\n  README.md lists them. In an outage, begin with disaster-recovery.md.\n"
}

// findGuides returns the folder of the guides that came with the running program. It searches only
// relative to the program, because the guides of another installation may describe another version.
func findGuides() (folder string, found bool) {
	program, err := os.Executable()
	if err == nil {
		program, err = filepath.EvalSymlinks(program)
	}
	if err != nil {
		return "", false
	}
	for _, place := range []string{
		"docs",                  // an unpacked tarball
		"../share/etcdkit/docs", // a package, or make install
		"../docs",               // make build
	} {
		candidate := filepath.Join(filepath.Dir(program), place)
		// Many folders are called docs, but only ours has this page.
		if _, err := os.Stat(filepath.Join(candidate, "reference", "etcdkit.md")); err == nil {
			return candidate, true
		}
	}
	return "", false
}
