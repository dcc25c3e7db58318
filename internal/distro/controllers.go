package distro

import (
	"io/fs"
	"strings"

	"github.com/etcdkit/etcdkit/internal/machine"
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
	for _, p := range machine.Processes(root) {
		isProgram := p.Name() == s.Program[:min(nameBytes, len(s.Program))]
		if isProgram && parseFlags(p.Args())["kubeconfig"] == own["kubeconfig"] && h.isService(p) {
			pids = append(pids, p.PID)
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
