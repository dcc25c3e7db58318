package distro

import (
	"io/fs"
	"strconv"
	"strings"
)

// ControllersOf returns the controller manager and the scheduler, as far as the node below root starts them.
func ControllersOf(root fs.FS) (all []Service) {
	h := &host{root: root}
	for _, program := range []string{"kube-controller-manager", "kube-scheduler"} {
		s := Service{Program: program}
		switch {
		case h.exists(s.Manifest()):
			s.Manager = Kubelet
		case h.unitFiles(s.Unit()) != nil:
			s.Manager = Systemd
		default:
			continue
		}
		all = append(all, s)
	}
	return all
}

// ControllerPIDs returns the processes of a controller that is a static pod. One with another --kubeconfig than its
// manifest serves another cluster, and is not among them.
func ControllerPIDs(root fs.FS, s Service) (pids []int) {
	const nameBytes = 15 // the kernel cuts longer names of programs
	h := &host{root: root}
	own, _, _ := h.readSettings(s.Manifest(), s.Program) // the kubelet cannot start an invalid manifest either
	entries, _ := fs.ReadDir(root, "proc")               // other systems have none
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		dir := "/proc/" + entry.Name()
		if err != nil || strings.TrimSpace(h.text(dir+"/comm")) != s.Program[:min(nameBytes, len(s.Program))] {
			continue
		}
		flags := parseFlags(strings.Split(h.text(dir+"/cmdline"), "\x00"))
		if flags["kubeconfig"] == own["kubeconfig"] && h.isService(dir) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// UnitProgram returns the file that the unit of a service runs, or "".
func (s Service) UnitProgram(root fs.FS) string {
	command := (&host{root: root}).readUnit(s.Program).command
	if len(command) == 0 {
		return ""
	}
	return strings.TrimLeft(command[0], "@-:+!") // prefixes of systemd
}
